//go:build !unix

package connlimit

import "math"

func openFiles() int { return math.MaxInt32 }
