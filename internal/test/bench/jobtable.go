package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
)

// tableResult is the output of python/bench_job_table.py.
type tableResult struct {
	Rows int
	// Seconds is the time of table(), and Parquet that of reading the same table from one file.
	Seconds, Parquet float64
	// Growth is that of the peak memory, and Data the size of the arrays, in bytes.
	Growth, Data float64
}

// runScript runs a program of the folder python, and decodes its output.
func runScript[T any](b *bench, script string, args ...string) (result T) {
	cmd := command(b.pythonProgram(), append([]string{filepath.Join(b.scripts, script)}, args...))
	cmd.Stderr = os.Stderr
	check(json.Unmarshal(must(cmd.Output()), &result))
	return result
}

// loadTable runs the job of a kind of results with the package in a directory, if that has not been done.
func (j jobBench) loadTable(pythonDir, kind string, rows int) tableResult {
	folder := jobBucket + "/" + kind + "/"
	result := runScript[tableResult](j.bench, "bench_job_table.py", filepath.Join(pythonDir, "src"), "unix://"+j.agent.socket, folder, kind)
	if result.Rows != rows {
		check(fmt.Errorf("the table of %s has %d rows, want %d", kind, result.Rows, rows))
	}
	return result
}

func measureTable(b *bench, name string) {
	j := b.startJobBench()
	rows := map[string]int{"vectors": b.scaled(20_000), "masks": b.scaled(320)}

	for _, kind := range []string{"vectors", "masks"} {
		j.fill(j.store, kind+"/", rows[kind], func(int) []byte { return documentOf(tinyBytes, 0) })
		j.loadTable(b.pythonDir, kind, rows[kind]) // its process has also run the job

		result := j.loadTable(b.pythonDir, kind, rows[kind])
		detail := fmt.Sprintf("%.0f MiB for %.0f MiB", result.Growth/(1<<20), result.Data/(1<<20))
		b.report(name+", memory against the data of "+kind, result.Growth/result.Data, "times", goal{upper: 3}, detail)
	}

	var ours, parquet, released []float64
	for range min(b.rounds, 3) {
		result := j.loadTable(b.pythonDir, "vectors", rows["vectors"])
		ours, parquet = append(ours, result.Seconds), append(parquet, result.Parquet)
		if b.releasePython != "" {
			released = append(released, j.loadTable(b.releasePython, "vectors", rows["vectors"]).Seconds)
		}
	}

	detail := fmt.Sprintf("%d vectors; one Parquet file: %.2f s", rows["vectors"], median(parquet))
	b.report(name+", time for vectors", median(ours), "s", goal{}, detail)
	if b.releasePython != "" {
		detail := fmt.Sprintf("%.2f s against %.2f s", median(ours), median(released))
		b.report(name+", time against the release's package", median(ours)/median(released), "times", goal{upper: 0.25}, detail)
	}
}
