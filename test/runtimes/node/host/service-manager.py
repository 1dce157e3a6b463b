# Acts as systemd for one service with Type=notify and NotifyAccess=main, on its own socket. It starts a program, accepts
# messages only from its main process, and prints them. It stops the service when stdin closes.
#
#   python3 service-manager.py <socket> <address to ask when the service is ready> <program> [argument …]
import array, ctypes, json, os, signal, socket, struct, sys, urllib.request

WAIT_S = 60

PR_SET_CHILD_SUBREAPER = 36
path, address, command = sys.argv[1], sys.argv[2], sys.argv[3:]
# Like systemd, it adopts orphaned processes.
ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
messages = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
messages.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
messages.settimeout(WAIT_S)
messages.bind("\0" + path[1:] if path.startswith("@") else path)


def say(**what):
    print(json.dumps(what), flush=True)


def parent_of(pid):
    with open(f"/proc/{pid}/stat") as file:
        return int(file.read().rsplit(")", 1)[1].split()[1])


main = os.fork()
if main == 0:
    os.environ["NOTIFY_SOCKET"] = path
    # This tells systemd-notify that its parent is the manager, so it does not send in its name.
    os.environ["MANAGERPID"] = str(os.getppid())
    os.execvp(command[0], command)

ready = False
while not ready:
    try:
        text, ancillary, _, _ = messages.recvmsg(4096, 1024)
    except TimeoutError:
        os.kill(main, signal.SIGKILL)
        sys.exit("no message came")
    sender = None
    for level, kind, data in ancillary:
        if kind == socket.SCM_CREDENTIALS:
            sender = struct.unpack("3i", data[:12])[0]
        elif kind == socket.SCM_RIGHTS:
            # systemd-notify waits until its descriptor is closed.
            descriptors = array.array("i")
            descriptors.frombytes(data[: len(data) - len(data) % 4])
            for descriptor in descriptors:
                os.close(descriptor)
    lines = text.decode().split("\n")
    if sender != main:
        say(refused=lines, sender=sender, main=main)
        continue
    for line in lines:
        if line.startswith("MAINPID="):
            main = int(line[8:])
    if "READY=1" in lines:
        ready = True
        with urllib.request.urlopen(address) as answer:
            say(ready=True, main=main, isOwnChild=parent_of(main) == os.getpid(), status=answer.status)

# This also happens if the test has died.
sys.stdin.read()
os.kill(main, signal.SIGTERM)
_, status = os.waitpid(main, 0)
say(ended=os.waitstatus_to_exitcode(status))
