package clients

import "strconv"

// Names begin with one another, so that a range of keys that lacks its separator takes in a
// neighbour.

// starName returns star-0, star-01, star-012 and so on.
func starName(i int) string {
	name := "star-"
	for digit := range i + 1 {
		name += strconv.Itoa(digit)
	}
	return name
}

// streamName returns n0, n1, n10, n11, n100 and so on.
func streamName(i int) string { return "n" + strconv.FormatInt(int64(i), 2) }

// bucketNames are the buckets without a basin's row.
var bucketNames = [...]string{basinName[:1], basinName + "1"}
