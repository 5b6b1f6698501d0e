package s2

import "net/http"

// Code is the word in an error's body by which a client tells errors apart.
type Code string

// The codes are S2's, but for CodeLost and CodeMediaType.
const (
	CodeAuthn                Code = "authn"
	CodePermissionDenied     Code = "permission_denied"
	CodeQuotaExhausted       Code = "quota_exhausted"
	CodeBadPath              Code = "bad_path"
	CodeBadQuery             Code = "bad_query"
	CodeBadHeader            Code = "bad_header"
	CodeBadJSON              Code = "bad_json"
	CodeBadProto             Code = "bad_proto"
	CodeBadFrame             Code = "bad_frame"
	CodeDecryptionFailed     Code = "decryption_failed"
	CodeStorage              Code = "storage" // a stored record is malformed
	CodeInvalid              Code = "invalid" // the request parses, but asks for what cannot be
	CodeBasinNotFound        Code = "basin_not_found"
	CodeStreamNotFound       Code = "stream_not_found"
	CodeTokenNotFound        Code = "access_token_not_found"
	CodeExists               Code = "resource_already_exists"
	CodeBasinDeletionPending Code = "basin_deletion_pending"
	CodeTransactionConflict  Code = "transaction_conflict"
	CodeRateLimited          Code = "rate_limited"
	CodeNotImplemented       Code = "not_implemented"
	CodeHotServer            Code = "hot_server" // nothing was done: another star, or this one in a moment, will do it
	CodeServerDraining       Code = "server_draining"
	CodeUnavailable          Code = "unavailable"
	CodeOther                Code = "other" // whether an append is in, or comes in yet, is not known

	CodeLost      Code = "lost" // the records are gone for good; any 5xx would be asked again for ever
	CodeMediaType Code = "unsupported_media_type"
)

var statuses = map[Code]int{
	CodeAuthn:                http.StatusUnauthorized,
	CodePermissionDenied:     http.StatusForbidden,
	CodeQuotaExhausted:       http.StatusForbidden,
	CodeBadPath:              http.StatusBadRequest,
	CodeBadQuery:             http.StatusBadRequest,
	CodeBadHeader:            http.StatusBadRequest,
	CodeBadJSON:              http.StatusBadRequest,
	CodeBadProto:             http.StatusBadRequest,
	CodeBadFrame:             http.StatusBadRequest,
	CodeDecryptionFailed:     http.StatusBadRequest,
	CodeStorage:              http.StatusInternalServerError,
	CodeInvalid:              http.StatusUnprocessableEntity,
	CodeBasinNotFound:        http.StatusNotFound,
	CodeStreamNotFound:       http.StatusNotFound,
	CodeTokenNotFound:        http.StatusNotFound,
	CodeExists:               http.StatusConflict,
	CodeBasinDeletionPending: http.StatusConflict,
	CodeTransactionConflict:  http.StatusConflict,
	CodeRateLimited:          http.StatusTooManyRequests,
	CodeNotImplemented:       http.StatusNotImplemented,
	CodeHotServer:            http.StatusBadGateway,
	CodeServerDraining:       http.StatusServiceUnavailable,
	CodeUnavailable:          http.StatusServiceUnavailable,
	CodeOther:                http.StatusInternalServerError,
	CodeLost:                 http.StatusGone,
	CodeMediaType:            http.StatusUnsupportedMediaType,
}
