package driver

import "hash/crc32"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksum returns the CRC-32C of some bytes.
func checksum(b []byte) uint32 { return crc32.Checksum(b, castagnoli) }

// combineChecksums returns the CRC-32C of two runs of bytes one after the other, from
// the checksum of each and the length of the second. With it the driver announces the
// checksum of a body before it has read the bytes.
func combineChecksums(a, b uint32, n int64) uint32 {
	if n <= 0 {
		return a
	}
	for k := 0; n > 0; k, n = k+1, n>>1 {
		if n&1 != 0 {
			a = multiply(a, shifts[k])
		}
	}
	return a ^ b
}

// shifts holds, for each k, the factor that moves a checksum past 2^k further bytes.
var shifts = func() (powers [63]uint32) {
	powers[0] = 1 << (31 - 8) // x^8
	for k := 1; k < len(powers); k++ {
		powers[k] = multiply(powers[k-1], powers[k-1])
	}
	return powers
}()

// multiply returns the product of two polynomials, modulo that of the checksum. The highest bit is x^0.
func multiply(a, b uint32) (product uint32) {
	for ; a != 0; a <<= 1 {
		product ^= (a >> 31) * b
		b = (b >> 1) ^ ((b & 1) * crc32.Castagnoli) // times x
	}
	return product
}
