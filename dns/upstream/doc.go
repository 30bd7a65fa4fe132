// Package upstream forwards queries to recursors. It caches their replies and tracks their health.
package upstream
