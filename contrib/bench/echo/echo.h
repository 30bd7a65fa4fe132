/* Declarations shared by the TCP and TLS echoes. */
#include <stddef.h>

#define BATCH 64
#define STREAM (64 * 1024)

struct stream {
	int fd;
	size_t have; /* octets of an incomplete message */
	unsigned char data[STREAM];
};

struct tls {
	int listener;
	const char *cert, *key;
};

void check(int ok, const char *what);
void set_nonblocking(int fd);
size_t whole(struct stream *s);
void *serve_tls(void *arg);
