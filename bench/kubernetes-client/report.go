package main

import (
	"sync"
	"time"
)

// Report is what a phase has seen.
type Report struct {
	// Seconds from the first call to the end of the last one.
	Seconds float64 `json:"seconds"`
	// Calls by their kind.
	Calls map[string]*Calls `json:"calls"`
	// Figures that are no calls, by a name with its unit last.
	Figures map[string]float64 `json:"figures"`
	// ClientCPUSeconds is what this process itself has used.
	ClientCPUSeconds float64 `json:"clientCpuSeconds"`

	// mutex guards began and all calls.
	mutex sync.Mutex
	began time.Time
}

// Calls are those of one kind: how long the right ones took, and what was wrong with the others.
type Calls struct {
	// Samples are pairs, in microseconds: when a call ended, since the phase began, and its latency.
	Samples []int64 `json:"samples"`
	// Errors by their text, with the number of times.
	Errors map[string]int `json:"errors"`
	// Count and Seconds cover all arrivals, if these outnumber the samples and outlasted the phase;
	// otherwise both are 0.
	Count   int     `json:"count"`
	Seconds float64 `json:"seconds"`

	report *Report
}

func newReport() *Report {
	return &Report{Calls: map[string]*Calls{}, Figures: map[string]float64{}, began: time.Now()}
}

// begin is the moment from which times count, behind what prepares the calls.
func (r *Report) begin() {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.began = time.Now()
}

// end is the moment at which the last call has ended; only the first time counts.
func (r *Report) end() {
	if r.Seconds == 0 {
		r.Seconds = time.Since(r.began).Seconds()
	}
}

// calls of a further kind.
func (r *Report) calls(kind string) *Calls {
	calls := &Calls{Samples: []int64{}, Errors: map[string]int{}, report: r}
	r.Calls[kind] = calls
	return calls
}

// note takes a call that began, or should have begun, at start and has just ended.
func (c *Calls) note(start time.Time, err error) {
	now := time.Now()
	c.report.mutex.Lock()
	defer c.report.mutex.Unlock()
	if err != nil {
		c.Errors[err.Error()]++
		return
	}
	began := c.report.began
	c.Samples = append(c.Samples, now.Sub(began).Microseconds(), now.Sub(start).Microseconds())
}
