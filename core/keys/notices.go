package keys

// Notices is the row that is put with every change of a descriptor. Only its revision counts.
// Stars watch it, and so lead streams without leases.
const Notices = "notice/any"

// NoticeGroups is how many Notice rows there are. It is prime, because streams that are created
// together have ids at a distance of StreamCounters.
const NoticeGroups = 251

const noticePrefix = "notice/group/"

// Notice is the row that is put with every change of a descriptor in the group of stream id.
func Notice(id uint64) string { return string(appendHex([]byte(noticePrefix), id%NoticeGroups, 2)) }

// ParseNotice returns the group of a Notice row.
func ParseNotice(key string) (group uint64, err error) {
	c := keyReader{rest: key}
	c.literal(noticePrefix)
	group = c.hex(2)
	c.bad = c.bad || group >= NoticeGroups
	return group, c.finish("notice", key)
}

// NoticesRange holds the row Notices and every Notice row.
func NoticesRange() (from, end string) { return prefixRange("notice/") }
