package soak

import (
	"regexp"
	"strings"
	"testing"

	"nova/internal/testkit/tier"
	"nova/scenarios/internal/fleet"
)

// README's commands run as they are printed, each on a machine of its own. Only their files get a folder.
func TestTheReadmesSetupsServeAnotherMachineOverTLS(t *testing.T) {
	tier.Soak(t)
	for i, name := range []string{"a directory", "a bucket", "PostgreSQL"} {
		t.Run(name, func(t *testing.T) {
			s := newShippedOnPostgres(t)
			_, section, _ := strings.Cut(s.file("README.md"), "## Run it in production")
			lines := regexp.MustCompile(`(?m)^bin/nova (.*)`).FindAllStringSubmatch(section, -1)
			makeToken, onBucket, create := lines[0][1], lines[1][1], lines[2][1]
			serve := [...]string{
				strings.Replace(onBucket, " --bucket my-streams", "", 1),
				onBucket,
				strings.Replace(onBucket, "--data data", "--postgres postgres://nova@db/nova --peer-ca tls.crt --peer-name nova.example.com", 1),
			}[i]
			s.token = strings.TrimSpace(s.shell(`rm tokens tls.* && "$0" ` + makeToken))
			s.shell(s.certifies("README.md"))
			inFolders := strings.NewReplacer(" data ", " /var/lib/nova ", " tokens ", " /etc/nova/tokens ", " tls.", " /etc/nova/tls.")

			servers := []*fleet.Machine{s.machineBesidePostgres()}
			if strings.Contains(serve, "--postgres") {
				servers = append(servers, s.machineBesidePostgres())
			}
			for _, m := range servers {
				c := s.onPostgres(command{args: strings.Fields(inFolders.Replace(serve))})
				if !strings.Contains(serve, "--bucket") { // This machine has no store.
					c.env = append(c.env, fleet.WithoutStore)
				}
				s.start(m, c)
			}
			s.serves(servers...)

			user, env := s.machine(), []string{"NOVA_TOKEN=" + s.token}
			user.WriteFile("etc/hosts", []byte(servers[0].IP+" "+clusterName+"\n"))
			s.finish(user, command{env: env, args: strings.Fields(inFolders.Replace(create))})
			out, err := user.Command(env, "stream", "ls", "--server", clusterName+":7070").CombinedOutput()
			if err == nil || !strings.Contains(string(out), "write https://") {
				t.Errorf("with a bare --server: %v\n%s", err, out)
			}
		})
	}
}
