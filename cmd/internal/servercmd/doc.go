// Package servercmd holds the commands that run until they are stopped: serve, star, auditor, cache
// and dev, with their sockets, signals and memory limits. What they run is assembled by prod/server.
package servercmd
