// Package cmdio is the input and output of a command. The input is a Call: its flags and variables, and the
// target that they name. The output is text, questions, logs, and the commands that it advises.
// The package opens no store and no socket.
package cmdio
