#!/bin/sh
# The image's entry point. It takes the commands, variables and folders of Consul's image, and the folders that
# Proconsul has everywhere else. docs/containers.md has the rules.
set -euf

PROGRAM=/usr/local/bin/proconsul
OWN_DATA=/var/lib/proconsul
OWN_CONFIG=/etc/proconsul.d
OWN_USER=8500:8500
CONSUL_USER=100:1000
config_dir=${CONSUL_CONFIG_DIR:-/consul/config}

fail() {
  echo "==> $*" >&2
  exit 1
}

# Succeeds if the folder $1 has an entry whose name matches $2.
has() { [ -n "$(find -H "$1" -mindepth 1 -maxdepth 1 -name "$2" -print -quit 2>/dev/null)" ]; }
holds_own_data() { has "$1" 'agent.lock.*' || has "$1" init-settings.json || has "$1/raft" '0*.log'; }
holds_consuls_data() { { [ -e "$1/serf/local.snapshot" ] || [ -e "$1/raft/raft.db" ]; } && ! holds_own_data "$1"; }

# Lists what the user has mounted. An engine mounts a volume of its own for each VOLUME, named by 64 hex digits.
mounts() {
  grep -Ev '^([^ ]+ ){3}[^ ]*/[0-9a-f]{64}(/_data)? ' /proc/self/mountinfo 2>/dev/null | cut -d' ' -f5 |
    grep -Ev '^/((proc|sys|dev)(/.*)?)?$' || true
}
is_mounted() { mounts | grep -qFx -e "$1" -e "${1%/*}"; }

# Succeeds if the user or group 8500 owns something near the top of a mount.
mounts_are_of_own_user() {
  mounts | while read -r each; do
    find "$each" -xdev -maxdepth 3 \( -uid "${OWN_USER%:*}" -o -gid "${OWN_USER#*:}" \) -print -quit 2>/dev/null || true
  done | grep -q .
}

# Prints the values of the flag $1 among the other arguments, one on each line.
values_of() {
  flag=$1 previous=
  shift
  for word; do
    case $previous in "-$flag" | "--$flag") printf '%s\n' "${word%/}" ;; esac
    case $word in "-$flag="* | "--$flag="*) value=${word#*=} && printf '%s\n' "${value%/}" ;; esac
    previous=$word
  done
}

is_dev() {
  for word; do case $word in -dev | --dev | -dev=[1tT]* | --dev=[1tT]*) return 0 ;; esac; done
  return 1
}

# Prints the flag -$1 from CONSUL_$2, whose value is $3, or from CONSUL_$2_INTERFACE, whose value is $4.
address_flag() {
  case $3 in
    -*) echo "$3" ;;
    ?*) echo "-$1=$3" ;;
    *)
      [ -n "$4" ] || return 0
      address=$(ip -o -4 address show dev "$4" 2>/dev/null | sed -n '1s/.* inet \([0-9.]*\).*/\1/p')
      [ -n "$address" ] || fail "CONSUL_$2_INTERFACE names \"$4\", which has no IPv4 address. Name one of these:" \
        "$(ip -o -4 address | cut -d' ' -f2 | sort -u | xargs)"
      echo "-$1=$address"
      ;;
  esac
}

uses_own_data() { holds_own_data $OWN_DATA || is_mounted $OWN_DATA; }
# An empty value counts too: the agent refuses it, whereas a development agent would be open to all.
is_secured() { [ -n "${PROCONSUL_INVITATION+set}${PROCONSUL_SECRET+set}${PROCONSUL_SECRET_FILE+set}" ]; }
uses_own_folders() { uses_own_data || has $OWN_CONFIG '*' || is_secured; }

# Data comes first, wherever it is: an earlier image ignored CONSUL_DATA_DIR.
default_data_dir() {
  if [ -n "${CONSUL_DATA_DIR:-}" ] && holds_own_data "$CONSUL_DATA_DIR"; then echo "$CONSUL_DATA_DIR"
  elif holds_own_data $OWN_DATA; then echo $OWN_DATA
  elif [ -n "${CONSUL_DATA_DIR:-}" ]; then echo "$CONSUL_DATA_DIR"
  elif holds_own_data /consul/data; then echo /consul/data
  elif is_mounted $OWN_DATA; then echo $OWN_DATA
  elif is_mounted /consul/data; then echo /consul/data
  elif uses_own_folders || [ "$(id -u)" = "${OWN_USER%:*}" ]; then echo $OWN_DATA
  else echo /consul/data
  fi
}

# Prints the user and group that can read what is there. The owner of an agent's data comes first.
default_user() {
  for each in "$data_dir" "$(values_of take-over "$@" | tail -n 1)"; do
    owner=$(stat -c %u:%g "${each:-/nowhere}/node-id" 2>/dev/null) || continue
    [ "${owner%:*}" = 0 ] || { echo "$owner" && return; }
  done
  case " $* " in " init "* | *$OWN_DATA* | *$OWN_CONFIG*) echo $OWN_USER && return ;; esac
  if uses_own_folders || mounts_are_of_own_user; then echo $OWN_USER; else echo $CONSUL_USER; fi
}

# Gives the folder $1 to the agent's user, unless that can already write to it. If this fails, the agent says why.
hand_over() {
  [ -d "$1" ] && ! holds_consuls_data "$1" || return 0
  if holds_own_data "$1" && [ "$(stat -c %u "$1/node-id" 2>/dev/null || echo "$uid")" != "$uid" ]; then
    chown -RH --no-dereference "$uid:$gid" "$1" 2>/dev/null || true
  fi
  $as_user test -w "$1" || chown "$uid:$gid" "$1" 2>/dev/null || true
}

# Gives a development agent a folder in $1 for its registrations. The volume keeps its owner, who may need it later.
lend_folder() {
  if holds_own_data "$1" || holds_consuls_data "$1" || $as_user test -w "$1"; then return 0; fi
  { mkdir "$1/.cache" && chown --no-dereference "$uid:$gid" "$1/.cache"; } 2>/dev/null || true
}

# Replaces this shell with the program. Root first becomes the agent's user.
run() {
  if [ "$(id -u)" != 0 ] || [ -n "${CONSUL_DISABLE_PERM_MGMT+set}" ]; then
    [ "$PWD:$(id -u)" != "/:${OWN_USER%:*}" ] || cd $OWN_DATA 2>/dev/null || true
    exec $PROGRAM "$@"
  fi
  user=$(default_user "$@")
  uid=${CONSUL_UID:-${user%:*}} gid=${CONSUL_GID:-${user#*:}}
  # The groups of --group-add stay, and root's does not.
  groups=$(id -G | tr ' ' '\n' | grep -vx 0 | tr '\n' ,)
  as_user="setpriv --reuid=$uid --regid=$gid --groups=$groups$gid"
  [ -z "${CONSUL_ALLOW_PRIVILEGED_PORTS+set}" ] ||
    as_user="$as_user --inh-caps=+net_bind_service --ambient-caps=+net_bind_service"
  $as_user true || fail "Cannot change from root to the user $uid:$gid. Start the container as its data's owner," \
    "such as --user=$OWN_USER, or leave it the capabilities SETUID, SETGID, CHOWN and DAC_OVERRIDE."
  if [ "$1" = agent ] || [ "$1" = init ]; then
    # A folder of the system, such as /tmp, is nobody's to take.
    if [ "$data_dir" = "$default_dir" ] || is_mounted "$data_dir"; then
      if is_dev "$@"; then lend_folder "$default_dir"; else hand_over "$data_dir"; fi
    fi
    [ "$1" = agent ] || ! is_mounted $OWN_DATA || hand_over $OWN_DATA
  fi
  [ -z "$is_entry" ] || hand_over "$config_dir"
  [ "$PWD:$uid" != "/:${OWN_USER%:*}" ] || cd $OWN_DATA
  HOME=$(getent passwd "$uid" | cut -d: -f6)
  export HOME="${HOME:-/}"
  exec $as_user $PROGRAM "$@"
}

run_agent() {
  named=$(values_of config-dir "$@" && values_of config-file "$@")
  # A file that was read twice would start its watches twice.
  printf '%s\n' "$named" | grep -qE "^$OWN_CONFIG(/|\$)" || ! has $OWN_CONFIG '*' || [ "${config_dir%/}" = $OWN_CONFIG ] ||
    set -- -config-dir=$OWN_CONFIG "$@"
  printf '%s\n' "$named" | grep -qFx "${config_dir%/}" || set -- "-config-dir=$config_dir" "$@"
  bind=$(address_flag bind BIND "${CONSUL_BIND:-}" "${CONSUL_BIND_INTERFACE:-}")
  client=$(address_flag client CLIENT "${CONSUL_CLIENT:-}" "${CONSUL_CLIENT_INTERFACE:-}")
  set -- $bind $client "$@"
  if is_dev "$@"; then
    # It keeps only its registrations there.
    export PROCONSUL_IMAGE_DATA_DIR="$default_dir"
    unset CONSUL_DATA_DIR
  elif [ -n "$named$(values_of hcl "$@")" ]; then
    # These files may name a data_dir that is in use. Only the agent can read them, so it decides.
    export PROCONSUL_IMAGE_DATA_DIR="$default_dir"
    if [ -n "${CONSUL_DATA_DIR:-}" ] || is_mounted "$default_dir"; then export PROCONSUL_IMAGE_DATA_IS_CHOSEN=1; fi
  elif [ -n "${CONSUL_DATA_DIR:-}" ] || is_mounted "$default_dir" || holds_own_data "$default_dir"; then
    set -- "-data-dir=$default_dir" "$@"
  else
    # No volume would keep the data, unless a configured data_dir is on one.
    PROCONSUL_IMAGE_MOUNTS=$(mounts)
    export PROCONSUL_IMAGE_DATA_DIR="$default_dir" PROCONSUL_IMAGE_MOUNTS
  fi
  run agent "$@"
}

default_dir=$(default_data_dir)
data_dir=$(values_of data-dir "$@" | tail -n 1)
data_dir=${data_dir:-$default_dir}
# The agent applies CONSUL_LOCAL_CONFIG as the file local.json of this folder.
export PROCONSUL_IMAGE_CONFIG_DIR="$config_dir"
! has $OWN_CONFIG '*' || PROCONSUL_IMAGE_CONFIG_DIR=$OWN_CONFIG

# Under this name, as in "docker exec NAME proconsul …", it only changes the user.
is_entry=
[ "${0##*/}" != proconsul ] || run "${@:---help}"
is_entry=yes

if [ $# -eq 0 ]; then
  if uses_own_folders; then set -- agent; else set -- agent -dev -client=0.0.0.0; fi
fi
case $1 in
  agent) shift && run_agent "$@" ;;
  consul | proconsul) shift && run "${@:---help}" ;;
  -*) run "$@" ;;
  */*) exec "$@" ;;
esac
# Some commands, such as "join" and "watch", share their name with a program.
if command -v "$1" >/dev/null && ! $PROGRAM --help "$1" >/dev/null 2>&1; then exec "$@"; fi
run "$@"
