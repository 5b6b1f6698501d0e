//go:build race

package memstores

func init() { raceDetector = true }
