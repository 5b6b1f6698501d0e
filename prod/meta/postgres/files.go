package postgres

import (
	"net/url"
	"regexp"

	"nova/internal/wholefile"
)

// fileSetting finds the files in a URL, or in libpq's keywords and values.
var fileSetting = regexp.MustCompile(`\b(?:sslcert|sslkey|sslrootcert|passfile|servicefile)\s*=\s*(?:'([^']*)'|([^&\s]*))`)

// checkFiles refuses a file that is too large for pgconn, which reads it at each connection.
func checkFiles(address string) error {
	for _, setting := range fileSetting.FindAllStringSubmatch(address, -1) {
		path := setting[1] + setting[2]
		unescaped, _ := url.QueryUnescape(path) // Only a URL has escapes.
		if err := wholefile.Credentials.Check(path, unescaped); err != nil {
			return err
		}
	}
	return wholefile.Credentials.CheckVariables("PGSSLCERT", "PGSSLKEY", "PGSSLROOTCERT", "PGPASSFILE", "PGSERVICEFILE")
}
