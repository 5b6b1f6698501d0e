package access

import (
	"log/slog"
	"net/http"
	"strings"

	"nova/prod/roster"
	"nova/prod/s2"
)

var changes = map[s2.Op]string{
	s2.OpDeleteBasin: "deleted a basin", s2.OpReconfigureBasin: "reconfigured a basin",
	s2.OpDeleteStream: "deleted a stream", s2.OpReconfigureStream: "reconfigured a stream", s2.OpTrim: "took a trim",
	s2.OpIssueToken: "issued an access token", s2.OpRevokeToken: "revoked an access token",
}

// ClientHeader has the address of the client whose request a server forwards.
const ClientHeader = "Nova-Client"

// longestForwardedFor is how much of X-Forwarded-For is logged. Proxies add to its end.
const longestForwardedFor = 256

// longestClient is how much of ClientHeader is logged. An IPv6 address with a zone and a port fits.
const longestClient = 80

// Audit logs who has made a change. It leaves out a refusal, but not a failure after which the change may be made.
func (r Rights) Audit(log *slog.Logger, request *http.Request, op s2.Op, err error, what ...slog.Attr) {
	r.AuditWith(log, request, op, err, what, nil)
}

// AuditWith is Audit with long details, which end the line.
func (r Rights) AuditWith(log *slog.Logger, request *http.Request, op s2.Op, err error, what, details []slog.Attr) {
	if err != nil && !s2.Undecided(err) {
		return
	}
	all := append([]slog.Attr{slog.String("op", string(op))}, what...)
	all = append(append(all, slog.String("token", r.Name)), origin(request)...)
	if r.Tenant != nil {
		all = append(all, slog.String("tenant", r.Tenant.String()))
	}
	if err != nil {
		all = append(all, slog.String("undecided", err.Error()))
	}
	log.LogAttrs(request.Context(), slog.LevelInfo, changes[op], append(all, details...)...)
}

// origin says where a request comes from. What headers claim never replaces the address of the connection.
func origin(r *http.Request) []slog.Attr {
	all := []slog.Attr{slog.String("from", r.RemoteAddr)}
	if client := r.Header.Get(ClientHeader); client != "" && r.Header.Get(roster.SenderHeader) != "" {
		all = []slog.Attr{slog.String("from", client[:min(len(client), longestClient)]), slog.String("via", r.RemoteAddr)}
	}
	if chain := strings.Join(r.Header.Values("X-Forwarded-For"), ", "); chain != "" {
		all = append(all, slog.String("forwarded_for", chain[max(0, len(chain)-longestForwardedFor):]))
	}
	return all
}
