// Holds the namespaces of a pod.

#include <signal.h>
#include <unistd.h>

int main(void) {
  // Process 1 ignores a signal for which it has no handler.
  signal(SIGTERM, _exit);
  for (;;) pause();
}
