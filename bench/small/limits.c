// Runs a command in the model of a small container (../README.md, "Small machines"). It touches no real cgroup.
// It is in C because only a timer on the command's CPU clock stops it promptly and cheaply.
//
//   limits MILLICORES MIB COMMAND...      0 is no limit
//
// SIGUSR1 triples the CPU limit, SIGUSR2 restores it, and SIGTERM kills the command.
// Descriptor 3 gets a line four times a second and at the end: CPU_MS PEAK_MIB_SINCE_THE_LAST_LINE
#define _GNU_SOURCE
#include <fcntl.h>
#include <math.h>
#include <sched.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { PERIOD_MS = 100, LOOK_MS = 25, REPORT_MS = 250, REPORT_FD = 3, BOOST = 3 };

static void need(bool isFine, const char *what) {
  if (isFine) return;
  perror(what);
  exit(125);
}

static double clockMs(clockid_t clock) {
  struct timespec time = {0};
  clock_gettime(clock, &time);
  return time.tv_sec * 1e3 + time.tv_nsec / 1e6;
}

static struct timespec span(double ms) {
  return (struct timespec){(long)ms / 1000, (long)(ms * 1e6) % 1000000000};
}

// O_EXCL, because a file that exists could be a real one.
static void makeUp(const char *path, const char *format, long number) {
  int file = open(path, O_WRONLY | O_CREAT | O_EXCL, 0444);
  need(file >= 0 && dprintf(file, format, number) > 0 && close(file) == 0, path);
}

// Only this process and its children see these files.
static void showLimits(long millicores, long mib) {
  need(unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0, "a mount namespace");
  need(mount("tmpfs", "/sys/fs/cgroup", "tmpfs", 0, "size=64k") == 0, "tmpfs");
  makeUp("/sys/fs/cgroup/memory.max", mib ? "%ld\n" : "max\n", mib << 20);
  makeUp("/sys/fs/cgroup/memory.high", "max\n", 0);
  makeUp("/sys/fs/cgroup/cpu.max", millicores ? "%ld 100000\n" : "max 100000\n", millicores * 100);
  makeUp("/sys/fs/cgroup/self", "0::/\n", 0);
  need(mount("/sys/fs/cgroup/self", "/proc/self/cgroup", NULL, MS_BIND, NULL) == 0, "/proc/self/cgroup");
}

static double anonymousMib(int statm) {
  char text[128] = {0};
  double resident = 0;
  double shared = 0;
  if (pread(statm, text, sizeof text - 1, 0) > 0) sscanf(text, "%*f %lf %lf", &resident, &shared);
  return (resident - shared) * getpagesize() / (1 << 20);
}

// Holds the child to its limits until it ends, and returns its exit code as a shell would.
static int supervise(pid_t child, double quotaMs, long mib, const sigset_t *signals) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/statm", child);
  int statm = open(path, O_RDONLY);
  clockid_t cpu;
  timer_t timer;
  need(statm >= 0 && clock_getcpuclockid(child, &cpu) == 0 && timer_create(cpu, NULL, &timer) == 0, "the CPU clock");
  double periodAt = clockMs(CLOCK_MONOTONIC);
  double reportAt = periodAt;
  double allowedMs = 0;
  double peakMib = 0;
  bool isStopped = false;
  bool isBoosted = false;
  for (;;) {
    double now = clockMs(CLOCK_MONOTONIC);
    double usedMs = clockMs(cpu);
    for (; now >= periodAt; periodAt += PERIOD_MS) {
      // Unused time is lost, and an overdraft comes off the next periods.
      allowedMs = fmin(usedMs, allowedMs) + quotaMs * (isBoosted ? BOOST : 1);
      if (quotaMs > 0) timer_settime(timer, TIMER_ABSTIME, &(struct itimerspec){.it_value = span(allowedMs)}, NULL);
    }
    bool mustStop = quotaMs > 0 && usedMs >= allowedMs;
    if (mustStop != isStopped) kill(child, mustStop ? SIGSTOP : SIGCONT);
    isStopped = mustStop;

    peakMib = fmax(peakMib, anonymousMib(statm));
    if (mib > 0 && peakMib > mib) kill(child, SIGKILL);

    int status;
    bool hasEnded = waitpid(child, &status, WNOHANG) == child;
    if (hasEnded || now >= reportAt) {
      dprintf(REPORT_FD, "%.1f %.1f\n", usedMs, peakMib);
      reportAt = now + REPORT_MS;
      peakMib = 0;
    }
    if (hasEnded) return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);

    struct timespec pause = span(isStopped ? periodAt - now : fmin(periodAt - now, LOOK_MS));
    int caught = sigtimedwait(signals, NULL, &pause);
    if (caught == SIGUSR1 || caught == SIGUSR2) isBoosted = caught == SIGUSR1;
    if (caught == SIGTERM) kill(child, SIGKILL);
  }
}

int main(int argc, char **argv) {
  need(argc >= 4 && fcntl(REPORT_FD, F_SETFD, FD_CLOEXEC) == 0, "usage: limits MILLICORES MIB COMMAND... 3>REPORT");
  long millicores = atol(argv[1]);
  long mib = atol(argv[2]);
  sigset_t signals;
  sigset_t before;
  sigemptyset(&signals);
  for (int *each = (int[]){SIGALRM, SIGCHLD, SIGUSR1, SIGUSR2, SIGTERM, 0}; *each; each++) sigaddset(&signals, *each);
  sigprocmask(SIG_BLOCK, &signals, &before);
  sigaction(SIGCHLD, &(struct sigaction){.sa_handler = SIG_DFL, .sa_flags = SA_NOCLDSTOP}, NULL);
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  // Linux schedules a session as one group, so a small container gets its share of a busy machine.
  if (millicores > 0 && millicores <= 250) setsid();
  pid_t child = fork();
  need(child >= 0, "fork");
  if (child > 0) return supervise(child, millicores * PERIOD_MS / 1000.0, mib, &signals);

  prctl(PR_SET_PDEATHSIG, SIGKILL);
  sigprocmask(SIG_SETMASK, &before, NULL);
  setpriority(PRIO_PROCESS, 0, 0);
  setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
  showLimits(millicores, mib);
  execvp(argv[3], argv + 3);
  need(false, argv[3]);
}
