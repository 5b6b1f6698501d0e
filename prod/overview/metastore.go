package overview

import (
	"cmp"
	"context"
	"fmt"

	"nova/prod/etcdmeta"
	"nova/prod/exec"
)

// Metastore is what an overview needs of etcd or PostgreSQL.
type Metastore interface {
	exec.Database
	Health(ctx context.Context) ([]etcdmeta.Member, error)
	History(ctx context.Context, known int64) (oldest, newest int64, err error)
}

const etcdName, postgresName = "etcd", "PostgreSQL"

func (c *Config) metastore(ctx context.Context) (Metastore, error) {
	if c.Postgres != nil {
		return c.Postgres(ctx)
	}
	return c.Meta, nil
}

func (c *Config) metastoreName() string {
	if c.Postgres != nil {
		return postgresName
	}
	return etcdName
}

func (s *Status) metastoreName() string { return cmp.Or(s.Metastore, etcdName) }

// memberLine describes a member of etcd, or the primary of PostgreSQL.
func (s *Status) memberLine(m *etcdmeta.Member) string {
	if s.Metastore != postgresName || !m.Answers {
		return memberLine(m)
	}
	use := Bytes(m.InUse).String() + " in use"
	if s.Usage.Quota > 0 {
		use += " of " + Bytes(s.Usage.Quota).String()
	}
	return fmt.Sprintf("%s, %s, %s, %s on disk", m.Address, m.Name, use, Bytes(m.Bytes))
}

// memberName introduces what a member reports.
func (c *Config) memberName(m *etcdmeta.Member) string {
	if c.Postgres != nil {
		return postgresName
	}
	return "etcd: member " + m.Name + " says"
}
