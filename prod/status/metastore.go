package status

import (
	"cmp"
	"fmt"
	"slices"

	"nova/internal/remedy"
	"nova/prod/meta"
)

const etcdName, postgresName, pebbleName = "etcd", "PostgreSQL", "Pebble"

func (c *Config) metastoreName() string {
	if c.IsPostgres {
		return postgresName
	}
	return etcdName
}

// ownMetastore is the silentName of a directory's metastore, whose address means nothing to its user.
const ownMetastore = "the metastore"

// silentName is what a metastore is called before it has answered. A directory may have etcd or Pebble.
func (c *Config) silentName() string {
	if c.Setup == remedy.Directory {
		return ownMetastore
	}
	return c.metastoreName()
}

// noMember explains why no member answers. A directory has only one, which is its server.
func (c *Config) noMember(members []meta.Member, err error) error {
	if c.Setup != remedy.Directory || len(members) == 0 {
		return err
	}
	return remedy.FindEtcd.Errorf("the metastore does not answer (%s)", members[0].Problem)
}

func isPebble(members []meta.Member) bool {
	return slices.ContainsFunc(members, func(m meta.Member) bool { return m.Engine == meta.PebbleVersion })
}

// metastoreName is the name for people. Status.Metastore calls Pebble etcd, for the programs that read it.
func (s *Status) metastoreName() string {
	if isPebble(s.Etcd) {
		return pebbleName
	}
	return cmp.Or(s.silent, s.Metastore, etcdName)
}

// memberLine describes a member of etcd, the primary of PostgreSQL, or Pebble.
func (s *Status) memberLine(m *meta.Member) string {
	if m.Engine == meta.PebbleVersion {
		return fmt.Sprintf("%s in use of %s, %s on disk", Bytes(m.InUse), Bytes(m.Quota), Bytes(m.Bytes))
	}
	if s.Metastore != postgresName || !m.Answers {
		return memberLine(m)
	}
	use := Bytes(m.InUse).String() + " in use"
	if s.Usage.Quota > 0 {
		use += " of " + Bytes(s.Usage.Quota).String()
	}
	return fmt.Sprintf("%s, %s, %s, %s on disk", m.Address, m.Name, use, Bytes(m.Bytes))
}

// memberName is what a reason calls a member. Only a fleet's etcd has several.
func (c *Config) memberName(m *meta.Member) string {
	switch {
	case m.Engine == meta.PebbleVersion:
		return pebbleName
	case c.IsPostgres, c.Setup == remedy.Directory:
		return c.silentName()
	}
	return "etcd: member " + cmp.Or(m.Name, "?")
}
