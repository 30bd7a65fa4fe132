// Package docker makes services of the containers of a host.
//
// [Rules] turn what a container engine tells of its containers into definitions of services, by the labels
// and environment variables that registrator knows. A [Watcher] follows the engine through Docker's API, which
// Docker and Podman serve, and has the definitions registered. A [Door] lets an ordinary user watch an engine
// whose socket only root may open.
package docker
