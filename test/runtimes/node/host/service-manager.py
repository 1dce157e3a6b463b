# Acts as systemd for one service with Type=notify and NotifyAccess=main, on its own socket. It starts a program, accepts
# messages only from its main process, and prints them. It stops the service when stdin closes.
#
#   python3 service-manager.py <socket> <address to ask when the service is ready> <program> [argument …]
import json, os, select, signal, socket, struct, sys, urllib.request

WAIT_S = 60

path, address, command = sys.argv[1], sys.argv[2], sys.argv[3:]
messages = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
messages.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
messages.settimeout(WAIT_S)
messages.bind("\0" + path[1:] if path.startswith("@") else path)


def say(**what):
    # The program writes to the same pipe. With PYTHONUNBUFFERED, print would send the line and its end separately.
    os.write(1, (json.dumps(what) + "\n").encode())


main = os.fork()
if main == 0:
    os.environ["NOTIFY_SOCKET"] = path
    # Node would make a shared stdin non-blocking.
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.execvp(command[0], command)

ready = False
while not ready:
    try:
        text, ancillary, _, _ = messages.recvmsg(4096, 1024)
    except TimeoutError:
        os.kill(main, signal.SIGKILL)
        sys.exit("no message came")
    sender = struct.unpack("3i", ancillary[0][2])[0]
    lines = text.decode().split("\n")
    if sender != main:
        say(refused=lines, sender=sender, main=main)
        continue
    if "READY=1" in lines:
        ready = True
        with urllib.request.urlopen(address) as answer:
            say(ready=True, main=main, status=answer.status)

# Stdin also closes if the test has died.
while sys.stdin not in select.select([sys.stdin, messages], [], [])[0]:
    say(message=messages.recv(4096).decode())
os.kill(main, signal.SIGTERM)
_, status = os.waitpid(main, 0)
say(ended=os.waitstatus_to_exitcode(status))
