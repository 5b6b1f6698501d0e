package servercmd

import (
	"context"
	"log/slog"

	"nova/cmd/internal/connect"
	"nova/prod/daemon"
	"nova/prod/etcdmeta"
	"nova/prod/exec"
	"nova/prod/overview"
)

// memoryMetastore is a metastore that needs no connection.
type memoryMetastore struct{ exec.MeasuredDatabase }

func (memoryMetastore) Check() error                                    { return nil }
func (memoryMetastore) Quota() int64                                    { return 0 }
func (memoryMetastore) RefuseCopy(context.Context, daemon.Config) error { return nil }

func (m memoryMetastore) Connect(context.Context, *slog.Logger) (exec.MeasuredDatabase, func() error, error) {
	return m.MeasuredDatabase, connect.KeepOpen, nil
}

func (m memoryMetastore) Observe(cfg *overview.Config) (func(), error) {
	cfg.Postgres = func(context.Context) (overview.Metastore, error) { return m, nil }
	return func() {}, nil
}

func (memoryMetastore) Health(context.Context) ([]etcdmeta.Member, error) {
	return []etcdmeta.Member{{Name: "memory", Answers: true}}, nil
}
