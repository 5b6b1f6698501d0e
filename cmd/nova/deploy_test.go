package main

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"nova/internal/testkit/tier"
)

func deployFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(deployDir, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// deployDir is absolute because a demo moves the working directory.
var deployDir, _ = filepath.Abs("../../deploy")

type httpProbe struct{ HTTPGet struct{ Path, Port string } }

type container struct {
	Args  []string
	Ports []struct {
		Name          string
		ContainerPort int
	}
	Env                                         []struct{ Name, Value string }
	VolumeMounts                                []struct{ Name, MountPath, SubPath string }
	StartupProbe, LivenessProbe, ReadinessProbe httpProbe
}

func containerOf(t *testing.T, role string) container {
	t.Helper()
	var workload struct {
		Spec struct {
			Template struct {
				Spec struct{ Containers []container }
			}
		}
	}
	if err := yaml.Unmarshal([]byte(deployFile(t, "kubernetes/"+role+".yaml")), &workload); err != nil {
		t.Fatal(err)
	}
	return workload.Spec.Template.Spec.Containers[0]
}

// The containers' command lines and settings start a cluster whose probes succeed. Only addresses
// and files are replaced.
func TestTheManifestsRun(t *testing.T) {
	tier.Processes(t)
	on := emptyStores(t)
	for _, m := range regexp.MustCompile(`NOVA_(\w+)=(.*)`).FindAllStringSubmatch(deployFile(t, "kubernetes/kustomization.yaml"), -1) {
		if m[1] != "ETCD" { // As a flag, a misspelt setting is refused.
			on = append(on, "--"+strings.ToLower(strings.ReplaceAll(m[1], "_", "-")), m[2])
		}
	}
	tokens := filepath.Join(t.TempDir(), "tokens")
	succeed(t, "", "token", "app", "--file", tokens, "--may", "read,append")
	succeed(t, "", append(containerOf(t, "init").Args, on...)...)
	for role, local := range map[string][]string{"star": {"--listen=127.0.0.1:0", "--tokens", tokens}, "auditor": {"--tokens", tokens}} {
		c := containerOf(t, role)
		for _, p := range c.Ports {
			if flag := map[string]string{"clients": "--listen=:", "metrics": "--metrics-listen=:"}[p.Name]; !slices.Contains(c.Args, flag+strconv.Itoa(p.ContainerPort)) {
				t.Errorf("%s does not listen on %+v", role, p)
			}
		}
		_, at := daemonOf(t, slices.Concat(c.Args, on, local, []string{"--metrics-listen=127.0.0.1:0", "--" + role, "nova-0"}), `"for":"metrics","address":"([^"]+)`)
		for _, probe := range []httpProbe{c.StartupProbe, c.LivenessProbe, c.ReadinessProbe} {
			awaitCondition(t, role+" answers "+probe.HTTPGet.Path, func() bool {
				resp, err := http.Get("http://" + at[0] + probe.HTTPGet.Path)
				return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK && probe.HTTPGet.Port == "metrics"
			})
		}
	}
}

// By default Kubernetes replaces no pod of a StatefulSet that is not ready.
func TestACorrectedManifestReachesItsPods(t *testing.T) {
	files, err := os.ReadDir(filepath.Join(deployDir, "kubernetes"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text := deployFile(t, "kubernetes/"+file.Name())
		if strings.Count(text, "\nkind: StatefulSet") != strings.Count(text, "\n  podManagementPolicy: Parallel") {
			t.Errorf("%s lacks podManagementPolicy: Parallel", file.Name())
		}
	}
}

// Docker discards changes to a volume's folder that follow its declaration.
func TestTheImageDeclaresItsVolume(t *testing.T) {
	_, after, declared := strings.Cut(deployFile(t, "Dockerfile"), "\nVOLUME /var/lib/nova\n")
	if !declared || strings.Contains(after, "/var/lib/nova") {
		t.Error("VOLUME /var/lib/nova must follow the making of that folder")
	}
}

func TestTheDockerfileFitsTheModule(t *testing.T) {
	tier.Processes(t)
	file := deployFile(t, "Dockerfile")
	if version := regexp.MustCompile(`golang:(\S+)`).FindStringSubmatch(file)[1]; !strings.Contains(deployFile(t, "../go.mod"), "\ngo "+version) {
		t.Errorf("the image builds with Go %s, and go.mod has another", version)
	}
	build := regexp.MustCompile(`RUN (.*go build)(.*)`).FindStringSubmatch(file)
	dryRun := exec.Command("sh", "-c", build[1]+" -n"+build[2])
	dryRun.Dir = filepath.Dir(deployDir)
	if out, err := dryRun.CombinedOutput(); err != nil {
		t.Errorf("%v: %.2000s", err, out)
	}
}
