package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/go-zookeeper/zk"
)

// This file has the floors of a fail-over and of a start. Both do only what every broker with Kafka's znodes
// and files must do.

// statesInMulti is the number of znodes that failoverFloor writes in one transaction.
const statesInMulti = 100

// failoverFloor writes the states of a third of the partitions, and returns the seconds. No broker may run.
func failoverFloor(connect string, topics []string, partitions int) (float64, error) {
	conn, root, err := connectZooKeeper(connect)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	path := func(topic string, partition int) string {
		return fmt.Sprintf("%s/brokers/topics/%s/partitions/%d/state", root, topic, partition)
	}
	state, _, err := conn.Get(path(topics[0], 0))
	if err != nil {
		return 0, fmt.Errorf("%s: %w", path(topics[0], 0), err)
	}
	var writes []any
	for _, topic := range topics {
		for partition := 0; partition < partitions; partition += 3 {
			writes = append(writes, &zk.SetDataRequest{Path: path(topic, partition), Data: state, Version: -1})
		}
	}
	multis := slices.Collect(slices.Chunk(writes, statesInMulti))
	begin := time.Now()
	err = together(len(multis), func(i int) error {
		_, err := conn.Multi(multis[i]...)
		return err
	})
	return time.Since(begin).Seconds(), err
}

// restartFloor lists each partition's directory, reads the sizes of its segments, and returns the seconds.
func restartFloor(logDir string) (float64, error) {
	begin := time.Now()
	entries, err := os.ReadDir(logDir)
	if err != nil {
		return 0, err
	}
	workers := runtime.NumCPU()
	err = together(workers, func(worker int) error {
		for i := worker; i < len(entries); i += workers {
			if !entries[i].IsDir() {
				continue
			}
			if err := statSegments(filepath.Join(logDir, entries[i].Name())); err != nil {
				return err
			}
		}
		return nil
	})
	return time.Since(begin).Seconds(), err
}

func statSegments(dir string) error {
	files, err := os.ReadDir(dir)
	for _, file := range files {
		if filepath.Ext(file.Name()) == ".log" {
			_, statErr := file.Info()
			err = errors.Join(err, statErr)
		}
	}
	return err
}
