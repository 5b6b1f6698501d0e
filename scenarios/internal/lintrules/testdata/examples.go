package examples

type counter struct{ n int }

func conditions(a, b, c bool) []bool {
	return []bool{
		a && b || c,      // refused
		a || b && c,      // refused
		a || b && c || b, // refused
		(a && b) || c,
		a && (b || c),
	}
}

func assignments(c *counter, seen map[int]bool, next func() (int, error)) (err error) {
	if c.n, err = next(); err != nil { // refused
		return err
	}
	if c.n++; c.n > 1 { // refused
		return nil
	} else if c.n += 2; c.n > 2 { // refused
		return nil
	} else {
		c.n = 0
	}
	if n := c.n; n > 0 {
		return nil
	}
	if seen[c.n] = true; c.n > 0 {
		return nil
	}
	return err
}
