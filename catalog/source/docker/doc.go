// Package docker derives services from the containers of a host.
//
// [Rules] turn containers into service definitions, using registrator's labels and environment variables. A [Watcher]
// tracks running containers through the Docker API, which Podman also serves. A [Source] connects both to an agent. A
// [Proxy] lets an unprivileged user watch an engine whose socket only root may open.
//
// The package sends only GET requests to the engine, and treats labels as untrusted input. While the engine is
// unreachable, known containers stay until their main process exits, even if the agent restarts.
package docker
