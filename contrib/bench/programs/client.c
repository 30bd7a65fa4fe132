//go:build ignore

// Connects to port 8080 of a name 20 times a second. It tries the addresses in the order of getaddrinfo.
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

// request returns whether one of the addresses accepts the connection.
static int request(const char *name, const struct addrinfo *address) {
  for (; address != NULL; address = address->ai_next) {
    int s = socket(address->ai_family, SOCK_STREAM, 0);
    int connected = connect(s, address->ai_addr, address->ai_addrlen) == 0;
    if (connected) dprintf(s, "GET / HTTP/1.0\r\nHost: %s\r\n\r\n", name);
    close(s);
    if (connected) return 1;
  }
  return 0;
}

int main(int argc, char **argv) {
  for (struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found; argc == 2; usleep(50000)) {
    int error = getaddrinfo(argv[1], "8080", &hints, &found);
    if (error != 0) {
      fprintf(stderr, "%s\n", gai_strerror(error));
      continue;
    }

    if (!request(argv[1], found)) perror("connect");
    freeaddrinfo(found);
  }
  return 2;
}
