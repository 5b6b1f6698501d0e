// Package clientcmd holds the commands that reach a cluster through the API of its servers:
// stream, basin, token, copy and bench.
package clientcmd
