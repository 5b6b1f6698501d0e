//go:build !linux

package main

// addNice does nothing on this system.
func addNice(int) error { return nil }
