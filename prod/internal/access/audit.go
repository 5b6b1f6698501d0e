package access

import (
	"log/slog"
	"net/http"

	"nova/prod/s2"
)

var changes = map[s2.Op]string{
	s2.OpDeleteBasin: "deleted a basin", s2.OpReconfigureBasin: "reconfigured a basin",
	s2.OpDeleteStream: "deleted a stream", s2.OpReconfigureStream: "reconfigured a stream", s2.OpTrim: "took a trim",
	s2.OpIssueToken: "issued an access token", s2.OpRevokeToken: "revoked an access token",
}

// Audit logs who has made a change. It leaves out a refusal, but not a failure after which the change may be made.
func (r Rights) Audit(log *slog.Logger, request *http.Request, op s2.Op, err error, what ...slog.Attr) {
	if err != nil && !s2.Undecided(err) {
		return
	}
	all := append([]slog.Attr{slog.String("op", string(op))}, what...)
	all = append(all, slog.String("token", r.Name), slog.String("from", request.RemoteAddr))
	if r.Tenant != nil {
		all = append(all, slog.String("tenant", r.Tenant.String()))
	}
	if err != nil {
		all = append(all, slog.String("undecided", err.Error()))
	}
	log.LogAttrs(request.Context(), slog.LevelInfo, changes[op], all...)
}
