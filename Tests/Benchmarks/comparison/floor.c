// SPDX-License-Identifier: Apache-2.0
// The least that a proxy on a Unix socket must do: wait, receive a request and send a reply. The
// replies are constant, so the cost of talking to Redis is left out.
//
//   floor SOCKET VALUE_BYTES
//
// It understands only the benchmark's requests, in which '*' occurs only at the start of a command.
#include <err.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

enum { VALUE_BYTES_MAX = 4096, BUFFER_BYTES = 65536, EVENTS_MAX = 256 };

static const char ok[] = "+OK\r\n";
static char value[VALUE_BYTES_MAX + 32];
static size_t value_length;

static void watch(int poller, int descriptor) {
  struct epoll_event event = {.events = EPOLLIN, .data.fd = descriptor};
  if (descriptor < 0 || epoll_ctl(poller, EPOLL_CTL_ADD, descriptor, &event) != 0) err(1, "watch");
}

// Answers GET, the only command with two arguments, with the value, and all others with OK.
// Returns 0 if the connection should be closed.
static int serve(int client) {
  static char requests[BUFFER_BYTES + 1], replies[BUFFER_BYTES];
  ssize_t received = recv(client, requests, BUFFER_BYTES, 0);
  if (received <= 0) return 0;
  requests[received] = '\0';
  size_t length = 0;
  for (char *command = strchr(requests, '*'); command; command = strchr(command + 1, '*')) {
    int is_get = command[1] == '2';
    size_t reply_length = is_get ? value_length : sizeof ok - 1;
    if (length + reply_length > sizeof replies) return 0;
    memcpy(replies + length, is_get ? value : ok, reply_length);
    length += reply_length;
  }
  return send(client, replies, length, MSG_NOSIGNAL) == (ssize_t)length;
}

int main(int count, char **arguments) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  int bytes = count == 3 ? atoi(arguments[2]) : 0;
  if (bytes < 1 || bytes > VALUE_BYTES_MAX || strlen(arguments[1]) >= sizeof address.sun_path) {
    errx(2, "usage: floor SOCKET VALUE_BYTES, with at most %d bytes", VALUE_BYTES_MAX);
  }
  strcpy(address.sun_path, arguments[1]);
  value_length = (size_t)snprintf(value, sizeof value, "$%d\r\n%0*d\r\n", bytes, bytes, 0);

  int listener = socket(AF_UNIX, SOCK_STREAM, 0);
  if (bind(listener, (struct sockaddr *)&address, sizeof address) != 0) err(1, "bind");
  if (listen(listener, SOMAXCONN) != 0) err(1, "listen");
  int poller = epoll_create1(0);
  watch(poller, listener);
  for (;;) {
    struct epoll_event events[EVENTS_MAX];
    int ready = epoll_wait(poller, events, EVENTS_MAX, -1);
    for (int index = 0; index < ready; index++) {
      int descriptor = events[index].data.fd;
      if (descriptor == listener) {
        watch(poller, accept(listener, NULL, NULL));
      } else if (!serve(descriptor)) {
        close(descriptor);
      }
    }
  }
}
