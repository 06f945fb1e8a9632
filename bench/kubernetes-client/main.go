// Command kubernetes-client loads an etcd, or a server that speaks its API, as Kubernetes' API server
// does: through etcd's own Go client. It reads JSON lines, first its Settings, then a Phase each, and
// responds to each line with one: a Report, or the reason why there is none. What the figures mean,
// and how servers are started and compared, is the business of the bench that runs it.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
)

// Phase is a part of the load; what it needs beside its name stands in the Settings.
type Phase struct {
	Name string `json:"phase"`
}

// Failure is the response to a line that could not be done.
type Failure struct {
	Reason string `json:"failure"`
	// IsMissing is set where the server has not what the phase is about.
	IsMissing bool `json:"isMissing"`
}

var errMissing = errors.New("the server does not have it")

func failure(err error) Failure {
	return Failure{Reason: err.Error(), IsMissing: errors.Is(err, errMissing)}
}

func main() {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var settings Settings
	if err := in.Decode(&settings); err != nil {
		fmt.Fprintln(os.Stderr, "the first line must be the settings:", err)
		os.Exit(2)
	}
	load, err := newLoad(settings)
	if err != nil {
		respond(out, failure(err))
		os.Exit(1)
	}
	defer load.close()
	respond(out, struct{}{})
	for {
		var phase Phase
		// The end of the input is how the bench ends this process.
		if err := in.Decode(&phase); err != nil {
			return
		}
		respond(out, run(load, phase.Name))
	}
}

func run(load *load, name string) any {
	phase, ok := phases[name]
	if !ok {
		return failure(fmt.Errorf("there is no phase %q", name))
	}
	before := cpuSeconds()
	report := newReport()
	if err := phase(load, report); err != nil {
		return failure(err)
	}
	report.end()
	report.ClientCPUSeconds = cpuSeconds() - before
	return report
}

func respond(out *json.Encoder, line any) {
	if err := out.Encode(line); err != nil {
		fmt.Fprintln(os.Stderr, "nobody reads the answers:", err)
		os.Exit(1)
	}
}
