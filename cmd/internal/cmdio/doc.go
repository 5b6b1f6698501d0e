// Package cmdio is how a command talks to its user: output, questions, logging, and the commands
// that it advises. It opens no store and no socket.
package cmdio
