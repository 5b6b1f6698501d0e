package overview

import (
	"cmp"
	"context"
	"fmt"
	"strings"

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

// named puts the metastore's name into a text about etcd, which must hold nothing of a user's.
func (c *Config) named(text string) string {
	return strings.ReplaceAll(text, etcdName, c.metastoreName())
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

// usageLines are those of s.Usage. PostgreSQL's name is too long for their first column.
func (s *Status) usageLines() []usageLine {
	lines := s.Usage.lines()
	if s.Metastore == postgresName {
		words := strings.NewReplacer("etcd holds", "tables hold", "etcd", "table")
		for i, line := range lines {
			lines[i] = usageLine{words.Replace(line.Name), strings.Replace(line.Text, "history and other", "other", 1)}
		}
	}
	return lines
}
