package gate

import (
	"context"

	"nova/core"
	"nova/prod/exec"
)

// ScanMany implements exec.MultiScanner.
func (s *Session) ScanMany(ctx context.Context, scans []core.Op) ([]core.Reply, error) {
	ctx, err := s.admit(ctx, false)
	if err != nil {
		return nil, err
	}
	return exec.ScanMany(ctx, s.inner(), scans)
}
