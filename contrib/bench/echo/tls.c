/*
 * The echo over TLS: measures the cost of a bare OpenSSL record. One epoll thread;
 * all messages that have arrived on a connection go out in one record.
 */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "echo.h"

struct session {
	SSL *ssl;
	struct stream s;
};

/* flush sends the complete messages that have arrived. It returns 0 when the connection has failed. */
static int flush(struct session *c)
{
	struct stream *s = &c->s;
	size_t end = whole(s);

	for (size_t sent = 0; sent < end;) {
		int m = SSL_write(c->ssl, s->data + sent, end - sent);
		if (m > 0)
			sent += m;
		else if (SSL_get_error(c->ssl, m) != SSL_ERROR_WANT_WRITE)
			return 0;
	}
	memmove(s->data, s->data + end, s->have - end);
	s->have -= end;
	return s->have < STREAM;
}

/*
 * answer_tls reads until OpenSSL has nothing left: epoll cannot see OpenSSL's buffer.
 * It returns 0 when the stream has ended.
 */
static int answer_tls(struct session *c)
{
	struct stream *s = &c->s;

	ERR_clear_error(); /* SSL_get_error would otherwise report another connection's error */
	for (;;) {
		int n = SSL_read(c->ssl, s->data + s->have, STREAM - s->have);
		if (n <= 0)
			return SSL_get_error(c->ssl, n) == SSL_ERROR_WANT_READ && flush(c);
		s->have += n;
		if (s->have > STREAM / 2 && !flush(c))
			return 0;
	}
}

static void accept_tls(SSL_CTX *ctx, int poll, int listener)
{
	int on = 1, fd = accept(listener, NULL, NULL);
	struct session *c = calloc(1, sizeof *c);

	if (fd < 0)
		return;
	check(c != NULL, "calloc");
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
	set_nonblocking(fd);
	c->s.fd = fd;
	c->ssl = SSL_new(ctx);
	SSL_set_fd(c->ssl, fd);
	SSL_set_accept_state(c->ssl); /* the first reads do the handshake, so it blocks no other connection */
	struct epoll_event ev = {.events = EPOLLIN, .data.ptr = c};
	check(epoll_ctl(poll, EPOLL_CTL_ADD, fd, &ev) == 0, "epoll_ctl");
}

void *serve_tls(void *arg)
{
	struct tls *t = arg;
	int poll = epoll_create1(0);
	SSL_CTX *ctx = SSL_CTX_new(TLS_server_method());
	struct epoll_event ev = {.events = EPOLLIN, .data.ptr = NULL}, ready[BATCH];

	check(poll >= 0 && ctx != NULL, "tls");
	check(SSL_CTX_use_certificate_chain_file(ctx, t->cert) == 1, "certificate");
	check(SSL_CTX_use_PrivateKey_file(ctx, t->key, SSL_FILETYPE_PEM) == 1, "key");
	SSL_CTX_set_read_ahead(ctx, 1); /* one read from the kernel may bring several records */
	check(epoll_ctl(poll, EPOLL_CTL_ADD, t->listener, &ev) == 0, "epoll_ctl");
	for (;;) {
		int n = epoll_wait(poll, ready, BATCH, -1);
		for (int i = 0; i < n; i++) {
			struct session *c = ready[i].data.ptr;
			if (c == NULL) {
				accept_tls(ctx, poll, t->listener);
			} else if (!answer_tls(c)) {
				SSL_free(c->ssl);
				close(c->s.fd);
				free(c);
			}
		}
	}
	return NULL;
}
