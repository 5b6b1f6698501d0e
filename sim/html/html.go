package html

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"html/template"
	"os"

	"nova/internal/drawing"
	"nova/sim"
	"nova/sim/record"
)

//go:embed page.html
var pageHTML string

//go:embed page.css
var pageCSS string

//go:embed page.js
var pageJS string

var pageTemplate = template.Must(template.New("page").Parse(pageHTML))

// render returns the page that shows a run's data.
func render(d *Data) ([]byte, error) {
	// Nothing in the JSON may end its HTML element: the encoder escapes <, > and &.
	encoded, err := json.Marshal(d)
	if err != nil {
		return nil, fmt.Errorf("encode the page's data: %w", err)
	}
	var b bytes.Buffer
	err = pageTemplate.Execute(&b, struct {
		Title string
		CSS   template.CSS
		JS    template.JS
		Data  template.JS
	}{"Nova: " + d.Title, template.CSS(drawing.Colors + pageCSS), template.JS(drawing.Script + pageJS), template.JS(encoded)})
	if err != nil {
		return nil, fmt.Errorf("fill the page: %w", err)
	}
	return b.Bytes(), nil
}

// Write runs a record again and writes its page.
func Write(path string, rec *record.Record, scene func(*sim.Sim)) error {
	b, err := render(DataOf(rec, scene))
	if err != nil {
		return err
	}
	if err := os.WriteFile(path, b, 0o666); err != nil {
		return fmt.Errorf("write the page: %w", err)
	}
	return nil
}
