// SPDX-License-Identifier: Apache-2.0

// River's side of bench/run-jobs, which describes the modes.
//
//	river URL MODE COUNT SLOTS
package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

const (
	clients    = 64
	fillBatch  = 10000
	warmUpJobs = 100
	pause      = 20 * time.Millisecond
)

type Number struct {
	N int64 `json:"n"`
}

func (Number) Kind() string { return "idle" }

var (
	ctx    = context.Background()
	logger = slog.New(slog.DiscardHandler)
	input  = bufio.NewReader(os.Stdin)
	pool   *pgxpool.Pool
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func awaitStart() {
	fmt.Println("ready")
	must(input.ReadString('\n'))
}

// newProducer keeps the default FetchCooldown, under which a client sends fewer notifications.
func newProducer() *river.Client[pgx.Tx] {
	return must(river.NewClient(riverpgxv5.New(pool), &river.Config{Logger: logger}))
}

// startWorker uses the shortest pause between fetches that River allows.  A poll of 0 selects the default interval.
func startWorker(slots int, poll time.Duration, handle func()) *river.Client[pgx.Tx] {
	workers := river.NewWorkers()
	river.AddWorker(workers, river.WorkFunc(func(context.Context, *river.Job[Number]) error {
		handle()
		return nil
	}))
	client := must(river.NewClient(riverpgxv5.New(pool), &river.Config{
		Logger:            logger,
		FetchCooldown:     river.FetchCooldownMin,
		FetchPollInterval: poll,
		Queues:            map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: slots}},
		Workers:           workers,
	}))
	must(0, client.Start(ctx))
	return client
}

// openConnections fills the pool before the time is taken.
func openConnections() {
	for range clients {
		defer must(pool.Acquire(ctx)).Release()
	}
}

func enqueue(count int64, options *river.InsertOpts) {
	var sent atomic.Int64
	var group sync.WaitGroup

	client := newProducer()
	openConnections()
	awaitStart()
	for range clients {
		group.Go(func() {
			for n := sent.Add(1); n <= count; n = sent.Add(1) {
				must(client.Insert(ctx, Number{n}, options))
			}
		})
	}
	group.Wait()
}

func fill(count int64) {
	client := newProducer()
	awaitStart()
	for n := int64(0); n < count; {
		var batch []river.InsertManyParams
		for ; n < count && len(batch) < fillBatch; n++ {
			batch = append(batch, river.InsertManyParams{Args: Number{n}})
		}
		must(client.InsertManyFast(ctx, batch))
	}
}

func drain(count int64, slots int) {
	var finished atomic.Int64

	last := make(chan bool, 1)
	awaitStart()
	startWorker(slots, 5*time.Millisecond, func() {
		if finished.Add(1) == count {
			last <- true
		}
	})
	<-last
}

func latency(count int64, slots int) {
	started := make(chan time.Time, 1)
	client := startWorker(slots, 0, func() { started <- time.Now() })
	for n := int64(-warmUpJobs); n < count; n++ {
		if n == 0 {
			awaitStart()
		}
		began := time.Now()
		must(client.Insert(ctx, Number{n}, nil))
		if took := (<-started).Sub(began); n >= 0 {
			fmt.Printf("%.1f\n", took.Seconds()*1e6)
		}
		time.Sleep(pause)
	}
}

func main() {
	count, slots := int64(must(strconv.Atoi(os.Args[3]))), must(strconv.Atoi(os.Args[4]))
	settings := must(pgxpool.ParseConfig(os.Args[1]))
	settings.MaxConns = clients
	pool = must(pgxpool.NewWithConfig(ctx, settings))
	migrator := must(rivermigrate.New(riverpgxv5.New(pool), &rivermigrate.Config{Logger: logger}))
	must(migrator.Migrate(ctx, rivermigrate.DirectionUp, nil))

	switch os.Args[2] {
	case "enqueue":
		enqueue(count, nil)
	case "keyed":
		enqueue(count, &river.InsertOpts{UniqueOpts: river.UniqueOpts{ByArgs: true}})
	case "fill":
		fill(count)
	case "drain":
		drain(count, slots)
	case "latency":
		latency(count, slots)
	}
	fmt.Println("done")
	must(io.Copy(io.Discard, input))
}
