// Package client is the Go client of the first release, where it was nova/prod/client. A program
// written for that release needs only this import path. New programs use nova/prod/client.
//
//	GET    /v1/streams?bucket=B            every stream of the bucket, a JSON object a line
//	POST   /v1/streams                     a Stream: create it; 409 when the address is taken
//	DELETE /v1/streams?bucket=B&name=N     delete it
//	GET    /v1/records?bucket=B&name=N&from=S&limit=L   records, a JSON object a line
//	POST   /v1/records?bucket=B&name=N     append: a body of lines, each a record
//	POST   /v1/trim?bucket=B&name=N&before=S            records below S are gone
//
// An append whose Content-Type is application/x-ndjson has a JSON object a line,
// {"data": "…"} or {"base64": "…"}; any other body's lines are the records
// themselves. A read answers lines of bytes when the request accepts text/plain
// only. Every error is a JSON object (Problem).
package client
