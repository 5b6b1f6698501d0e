//go:build race

package steptest

func init() { raceDetector = true }
