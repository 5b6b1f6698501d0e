package store

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strings"

	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"nova/core"
	"nova/prod/store/provider"
)

// Fault is the error of a call that was not answered OK.
type Fault struct {
	Op     core.Kind
	Status int    // HTTP status, 0 when no answer came
	Code   string // the provider's code, "" when the answer had none
	Err    error
}

func (f *Fault) Error() string {
	if errors.As(f.Err, new(backendError)) {
		return f.Err.Error()
	}
	if f.Status == 0 {
		return fmt.Sprintf("%s: no answer: %v", f.Op, f.Err)
	}
	return fmt.Sprintf("%s: status %d, code %q%s: %v", f.Op, f.Status, f.Code, f.regionHint(), f.Err)
}

// WrongRegion reports whether the request was signed for another region than the bucket's.
func (f *Fault) WrongRegion() bool {
	return f.Code == "PermanentRedirect" || f.Code == "AuthorizationHeaderMalformed" || f.Code == "InvalidRegionName"
}

func (f *Fault) regionHint() string {
	var resp *smithyhttp.ResponseError
	if !f.WrongRegion() || !errors.As(f.Err, &resp) {
		return ""
	}
	if region := resp.Response.Header.Get("X-Amz-Bucket-Region"); region != "" {
		return fmt.Sprintf(" (set --s3-region to %q)", region)
	}
	return " (set --s3-region to the bucket's region)"
}

func (f *Fault) Unwrap() error { return f.Err }

// Throttled reports whether the store asked for fewer requests: the driver then
// slows down.
func (f *Fault) Throttled() bool {
	return throttling[f.Code] || f.Status == http.StatusServiceUnavailable || f.Status == http.StatusTooManyRequests
}

var throttling = map[string]bool{
	"SlowDown": true, "Throttling": true, "ThrottlingException": true, "TooManyRequests": true,
	"RequestLimitExceeded": true, "BandwidthLimitExceeded": true, "RequestThrottled": true, "KMS.ThrottlingException": true,
	"rateLimitExceeded": true, "userRateLimitExceeded": true, // Google's, also with status 403
	"OperationTimedOut": true, // Azure's, with status 500
}

// Unavailable reports whether the store has given no answer, or one that waiting may change. Some other
// answers are Unknown too, such as a 404 without a code, but they point to a wrong address or setting.
func (f *Fault) Unavailable() bool {
	return f.Status == 0 || provider.IsTemporary(f.Status) || temporary[f.Code] || throttling[f.Code]
}

// temporary are the codes of a request that has failed or was cut short, with any status.
var temporary = map[string]bool{
	"InternalError": true, "ServiceUnavailable": true, "ServiceFailure": true, "Busy": true,
	"OperationAborted": true, "ConditionalRequestConflict": true,
	"RequestTimeout": true, "RequestTimeoutException": true, "IncompleteBody": true,
	"RequestCanceled":  true, // Tigris's, when it sheds load
	"ClientDisconnect": true, // R2's, with status 400
}

// conflicted reports whether a concurrent request for the same key made the store
// refuse a conditional one: definitely not applied, and worth asking again (C12).
func (f *Fault) conflicted() bool {
	return f.Code == "ConditionalRequestConflict" || f.Code == "OperationAborted" ||
		f.Status == http.StatusConflict && f.Code == ""
}

// Conflicted reports whether another write of the key was in the way: the driver then cancels its
// own older one.
func (f *Fault) Conflicted() bool { return f.conflicted() }

// lacking reports whether the answer says that the server does not have the operation at
// all.
func (f *Fault) lacking() bool {
	return f.Status == http.StatusNotImplemented || f.Status == http.StatusMethodNotAllowed || (f.Code == "NotImplemented" && !f.Unavailable())
}

// noBucket reports whether the answer says that the bucket does not exist.
func (f *Fault) noBucket() bool {
	return (f.Code == "NoSuchBucket" && !f.Unavailable()) || provider.Is(f.Err, provider.NoBucket)
}

// faultOf reads what a call's error says. Every error of the SDK comes through here,
// and leaves without the query of its address: a mutation is signed there, and who
// reads the signature in a log could send the request again.
func faultOf(op core.Kind, err error) *Fault {
	var address *url.Error
	if errors.As(err, &address) {
		address.URL, _, _ = strings.Cut(address.URL, "?")
	}
	f := &Fault{Op: op, Err: err}
	if answer, ok := errors.AsType[*provider.Error](err); ok {
		f.Status, f.Code = answer.Status, answer.Code
		return f
	}
	var resp *smithyhttp.ResponseError
	if errors.As(err, &resp) {
		f.Status = resp.HTTPStatusCode()
		if strings.HasPrefix(resp.Response.Status, "200") { // The SDK gives an error inside a 200 the number 500.
			f.Status = http.StatusOK
		}
	}
	var api smithy.APIError
	if errors.As(err, &api) && f.Status != 0 {
		f.Code = api.ErrorCode()
	}
	if f.Code == "UnknownError" || f.Code == statusCode(f.Status) {
		f.Code = "" // the SDK's stand-in for an answer without a code
	}
	return f
}

// statusCode is the code that the SDK makes up from a status.
func statusCode(status int) string { return strings.ReplaceAll(http.StatusText(status), " ", "") }

// outcome is what an error means for an operation: the one table. The context's
// end and broken connections have neither code nor status.
func outcome(f *Fault) core.Outcome {
	if errors.Is(f.Err, errTooLate) {
		return core.Refused
	}
	if b, ok := errors.AsType[backendError](f.Err); ok && b.absent {
		return core.Absent
	}
	if f.Unavailable() {
		return core.Unknown
	}
	if answer, ok := errors.AsType[*provider.Error](f.Err); ok {
		return byCause(f.Op, answer.Cause)
	}
	if o, ok := byCode(f); ok {
		return o
	}
	return byStatus(f)
}

// byCause judges the answer of a provider.Cloud. A cause that does not fit the operation says nothing.
func byCause(op core.Kind, c provider.Cause) core.Outcome {
	reads := op == core.KReadRange || op == core.KReadTail || op == core.KFetch
	switch {
	case c == provider.Refused, c == provider.NoBucket:
		return core.Refused
	case c == provider.NoObject && (reads || op == core.KStat):
		return core.Absent
	case c == provider.NoObject && op == core.KDelete:
		return core.OK
	case c == provider.OutOfRange && reads:
		return core.OutOfRange
	case c == provider.Exists && op == core.KCreate:
		return core.Exists
	case c == provider.BadChecksum && op == core.KCreate:
		return core.Damaged
	}
	return core.Unknown
}

// byCode judges by S3's code. It counts before a status that is not temporary: an error inside
// a 200 has only a code (C13).
func byCode(f *Fault) (core.Outcome, bool) {
	switch f.Code {
	case "":
		return 0, false
	case "NoSuchKey":
		switch f.Op {
		case core.KStat, core.KReadRange, core.KReadTail, core.KFetch:
			return core.Absent, true
		case core.KDelete:
			return core.OK, true
		case core.KCopyPart: // of the source
			return core.Refused, true
		}
		return core.Unknown, true // an odd thing to say of an upload
	case "NoSuchUpload":
		switch f.Op {
		case core.KUploadPart, core.KCopyPart, core.KComplete:
			return core.Absent, true
		case core.KAbort, core.KListUploads: // some say it of a bucket without any
			return core.OK, true
		}
		return core.Unknown, true
	case "PreconditionFailed":
		if f.Op == core.KCreate || f.Op == core.KComplete {
			return core.Exists, true
		}
		return core.Refused, true
	case "InvalidRange":
		if f.Op == core.KReadRange || f.Op == core.KFetch || f.Op == core.KReadTail {
			return core.OutOfRange, true
		}
		return core.Refused, true
	case "BadDigest", "XAmzContentChecksumMismatch", "XAmzContentSHA256Mismatch":
		if f.Op == core.KCreate || f.Op == core.KUploadPart {
			return core.Damaged, true
		}
		return core.Refused, true
	}
	redirects, blamesRequest := f.Status/100 == 3, f.Status/100 == 4
	// Refused promises that a write will never land, which a code that Nova does not know cannot prove.
	isHarmless := !(&core.Op{Kind: f.Op}).Mutates()
	if refusing[f.Code] || redirects || (blamesRequest && (isHarmless || namesMistake.MatchString(f.Code))) {
		return core.Refused, true
	}
	return 0, false
}

// namesMistake matches the codes that say what is wrong with a request, its credentials or its bucket.
var namesMistake = regexp.MustCompile(`Invalid|Malformed|Missing|Unsupported|NotSupported|NoSuch|Too(Large|Long)|QuotaExceeded|` +
	`^(Authorization|ExpiredToken|TokenRefreshRequired|IllegalLocation|KMS\.(NotFound|Disabled|AccessDenied))`)

// refusing are codes that refuse a request even where the status does not say so.
var refusing = map[string]bool{"AccessDenied": true, "NoSuchBucket": true, "NotImplemented": true, "InvalidRequest": true,
	"InvalidArgument": true, "MalformedXML": true, "InvalidPart": true, "InvalidPartOrder": true, "EntityTooSmall": true}

// byStatus judges an answer without a known code, which may be a proxy's. HEAD's
// answers never have one; Stat asks again before it believes a 404.
func byStatus(f *Fault) core.Outcome {
	switch f.Status {
	case http.StatusPreconditionFailed:
		if f.Op == core.KCreate || f.Op == core.KComplete {
			return core.Exists
		}
		return core.Refused
	case http.StatusRequestedRangeNotSatisfiable:
		if f.Op == core.KReadRange || f.Op == core.KFetch || f.Op == core.KReadTail {
			return core.OutOfRange
		}
		return core.Refused
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusMethodNotAllowed, http.StatusLengthRequired,
		http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong, http.StatusRequestHeaderFieldsTooLarge, http.StatusNotImplemented:
		return core.Refused // answers about the request itself, whoever gave them
	}
	return core.Unknown
}
