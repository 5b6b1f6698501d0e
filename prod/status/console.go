package status

import (
	"bytes"
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"fmt"
	"html/template"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"nova/internal/drawing"
	"nova/internal/human"
	"nova/internal/liveview"
	"nova/prod/usage"
)

// Console is a page for a browser: what nova status says, again and again, and answers to nova
// why. The page is one file and asks nobody but the process that served it. It only looks.
//
// A browser gets HTML for the parts of the page, made by the words of the commands.
type Console struct {
	config Config
	paths  *http.ServeMux
	life   context.Context // of the looks: they outlive who asked
	end    context.CancelFunc
	looks  sync.WaitGroup

	storage usage.Storage

	mu      sync.Mutex // held during a look, so that all who wait share it
	status  *Status
	looked  time.Time // when the last look began
	took    time.Duration
	history history
}

// ConsolePath is where the console is served, with all that is below it.
const ConsolePath = "/console/"

const (
	lookPause  = 3 * time.Second  // between two looks for those who watch
	alonePause = time.Minute      // between two looks while nobody watches
	openIn     = 4 * time.Second  // bounds the first question to etcd
	answerIn   = 15 * time.Second // bounds an answer to why, and a list of streams
	rowsShown  = 25               // streams or basins of a list
)

// NewConsole makes the console of a cluster, which looks now and then until it is closed: so its
// charts tell of the time before somebody came.
func NewConsole(c Config) *Console {
	p := &Console{config: c, paths: http.NewServeMux()}
	p.life, p.end = context.WithCancel(context.Background())
	p.storage.Life, p.storage.Measure = p.life, p.measure
	p.paths.HandleFunc("GET "+ConsolePath+"{$}", servePage)
	p.paths.HandleFunc("GET "+ConsolePath+"status", p.serveStatus)
	p.paths.HandleFunc("GET "+ConsolePath+"why", p.serveWhy)
	p.paths.HandleFunc("GET "+ConsolePath+"streams", p.serveStreams)
	p.paths.HandleFunc("GET "+ConsolePath+"basins", p.serveBasins)
	p.looks.Go(p.lookAlone)
	return p
}

// Close ends the looks.
func (p *Console) Close() {
	p.end()
	p.looks.Wait()
}

// ServeHTTP answers a browser. What the page asks for is given to no page of another site: its
// script could not read it, but each answer costs reads of etcd.
func (p *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	from := r.Header.Get("Sec-Fetch-Site")
	if r.URL.Path != ConsolePath && from != "" && from != "same-origin" && from != "none" {
		http.Error(w, "refused: a page of another site asks for this", http.StatusForbidden)
		return
	}
	h := w.Header()
	h.Set("Cache-Control", "no-store")
	h.Set("Content-Security-Policy", pagePolicy)
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("X-Content-Type-Options", "nosniff")
	p.paths.ServeHTTP(w, r)
}

// lookAlone looks while nobody watches. Its looks take a hundredth of the time at most, however
// large the cluster is.
func (p *Console) lookAlone() {
	pause := alonePause
	for {
		select {
		case <-time.After(pause):
			p.look()
		case <-p.life.Done():
			return
		}
		p.mu.Lock()
		pause = max(alonePause, 100*p.took)
		p.mu.Unlock()
	}
}

// look looks at the cluster, unless somebody just has.
func (p *Console) look() statusView {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.looked.IsZero() || time.Since(p.looked) > max(lookPause, 5*p.took) {
		p.looked = time.Now()
		s := StatusOf(p.life, p.config)
		p.status, p.took = &s, time.Since(p.looked)
		p.history.add(pointOf(&s))
	}
	return viewOf(p.status, p.history.points)
}

func (p *Console) serveStatus(w http.ResponseWriter, _ *http.Request) {
	view := p.look()
	w.Header().Set("Age", strconv.Itoa(int(max(nowMs()-view.At, 0)/1000))) // A large cluster's status is reused for long.
	render(w, "status", view)
}

// answer is an answer to why, or the reason why there is none.
type answer struct {
	Explanation
	Now     human.Moment
	Problem string
}

func (p *Console) serveWhy(w http.ResponseWriter, r *http.Request) {
	a := answer{Now: human.Moment(nowMs())}
	what := r.FormValue("what")
	err := p.ask(r.Context(), func(ctx context.Context, o *Overview) (err error) {
		a.Explanation, err = o.Why(ctx, what)
		// Spaces around a name were probably pasted with it, but they can be part of a stream's name.
		if trimmed := strings.TrimSpace(what); err == nil && !a.Found && trimmed != what {
			a.Explanation, err = o.Why(ctx, trimmed)
		}
		return err
	})
	if err != nil {
		a.Problem, a.Name = p.config.problem(err), what
	}
	render(w, "why", a)
}

// list is the streams that are shown.
type list struct {
	Streams []Stream
	More    bool
	Begin   string
	Now     human.Moment
	Problem string
}

func (p *Console) serveStreams(w http.ResponseWriter, r *http.Request) {
	l := list{Begin: strings.TrimSpace(r.FormValue("begin")), Now: human.Moment(nowMs())}
	err := p.ask(r.Context(), func(ctx context.Context, o *Overview) (err error) {
		l.Streams, l.More, err = o.Streams(ctx, l.Begin, rowsShown)
		return err
	})
	if err != nil {
		l.Problem = p.config.problem(err)
	}
	render(w, "streams", l)
}

// ask looks at the cluster for one answer, in bounded time.
func (p *Console) ask(ctx context.Context, look func(context.Context, *Overview) error) error {
	first, cancel := context.WithTimeoutCause(ctx, openIn, fmt.Errorf("%s has not answered for %v: does it run?", p.config.silentName(), openIn))
	o, err := Open(first, p.config)
	cancel()
	if err != nil {
		return err
	}
	defer o.Close()
	ctx, cancel = context.WithTimeoutCause(ctx, answerIn, fmt.Errorf("no answer for %v", answerIn))
	defer cancel()
	if err = look(ctx, o); err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// render answers with a part of the page.
func render(w http.ResponseWriter, part string, data any) {
	var b bytes.Buffer
	if err := parts.ExecuteTemplate(&b, part, data); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = w.Write(b.Bytes())
}

//go:embed console/page.html
var pageHTML string

//go:embed console/page.css
var pageCSS string

//go:embed console/page.js
var pageJS string

//go:embed console/parts.html
var partsHTML string

var parts = template.Must(template.New("parts").Funcs(words).Parse(partsHTML))

// page is the whole page, with its style and its script in it.
var page = strings.NewReplacer("{{style}}", drawing.Colors+pageCSS, "{{script}}", drawing.Script+liveview.Script+pageJS).Replace(pageHTML)

// pagePolicy lets a browser run the page's own script and nothing else, and ask no other host.
var pagePolicy = fmt.Sprintf("default-src 'none'; style-src '%s'; script-src '%s'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
	hashOf(drawing.Colors+pageCSS), hashOf(drawing.Script+liveview.Script+pageJS))

func hashOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "sha256-" + base64.StdEncoding.EncodeToString(sum[:])
}

func servePage(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = w.Write([]byte(page))
}
