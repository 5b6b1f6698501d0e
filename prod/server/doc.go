// Package server is the life of a process. Run makes, opens or restores a cluster, and calls Serve, which runs stars,
// auditors and the API on an open one. cmd/nova calls them with sockets, and scenarios/host with simulated connections.
//
// # Why more servers cost more
//
// Each server that leads streams writes slots of its own, and absorbs them by itself. On PostgreSQL all writers take
// turns under one lock, so the absorbs of all servers share one limit. A restart begins a new chain, and a rewrite
// never combines two chains, so each restart costs one more rewrite of every active stream that the server led.
package server
