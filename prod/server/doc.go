// Package server is the life of a process. Run makes, opens or restores a cluster, and calls Serve, which runs stars,
// auditors and the API on an open one. cmd/nova calls them with sockets, and scenarios/host with simulated connections.
package server
