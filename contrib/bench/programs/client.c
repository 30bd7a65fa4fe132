//go:build ignore

// Connects to port 8080 of a name 20 times a second, as most C programs do: to the first address that getaddrinfo returns.
#include <netdb.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

int main(int argc, char **argv) {
  for (struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found; argc == 2; usleep(50000)) {
    if (getaddrinfo(argv[1], "8080", &hints, &found) != 0) continue;
    int s = socket(found->ai_family, SOCK_STREAM, 0);
    if (connect(s, found->ai_addr, found->ai_addrlen) == 0) dprintf(s, "GET / HTTP/1.0\r\nHost: %s\r\n\r\n", argv[1]);
    close(s);
    freeaddrinfo(found);
  }
  return 2;
}
