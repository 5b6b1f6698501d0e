package admin

import "nova/core/keys"

// slotSet is a set of slots. Those of a chain are numbered without gaps, so each takes about a byte.
type slotSet map[slotBlock]uint64

// slotBlock is 64 consecutive slots.
type slotBlock struct {
	star         string
	epoch, index uint64
}

// blockOf returns no bit for the key of another kind of object.
func blockOf(key string) (block slotBlock, bit uint64) {
	star, epoch, slot, err := keys.ParseSlot(key)
	if err != nil {
		return slotBlock{}, 0
	}
	return slotBlock{star, epoch, slot / 64}, 1 << (slot % 64)
}

func (s slotSet) add(key string) {
	block, bit := blockOf(key)
	s[block] |= bit
}

func (s slotSet) has(key string) bool {
	block, bit := blockOf(key)
	return s[block]&bit != 0
}
