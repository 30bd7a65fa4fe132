package sockets

import (
	"context"
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// WatchHost calls changed once it watches, and after each change of the host's interfaces or addresses. It returns when
// ctx ends or the watch fails.
//
// It only needs to know that a message has come, so it parses none. The subscriptions of the library netlink would parse
// each, and would end when the kernel drops some in a burst.
func WatchHost(ctx context.Context, changed func()) error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.NETLINK_ROUTE)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	socket := os.NewFile(uintptr(fd), "netlink")
	defer socket.Close()

	const groups = unix.RTMGRP_LINK | unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: groups}); err != nil {
		return os.NewSyscallError("bind", err)
	}

	stop := context.AfterFunc(ctx, func() { _ = socket.Close() }) // ends the read
	defer stop()

	var start [unix.NLMSG_HDRLEN]byte // the kernel discards the rest of a message
	for {
		changed()

		if _, err := socket.Read(start[:]); err != nil && !errors.Is(err, unix.ENOBUFS) {
			return err
		}
	}
}
