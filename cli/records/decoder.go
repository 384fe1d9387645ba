package records

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gracchus-mq/gracchus/admin/schemas"
	"github.com/gracchus-mq/gracchus/cli/connect"
	"github.com/gracchus-mq/gracchus/cli/exit"
	"github.com/gracchus-mq/gracchus/cli/output"
)

// decodeFlags say whether "consume" decodes records.
type decodeFlags struct {
	registry    string
	decode, raw bool
}

func (f *decodeFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.registry, "schema-registry", "", "decode records with the schemas of the registry at this `URL`")
	flags.BoolVar(&f.decode, "decode", false, "decode records with the registry of --command-config (the default on a terminal)")
	flags.BoolVar(&f.raw, "raw", false, "neither decode records nor show the ids of their schemas")
}

// decoder returns the decoder that the flags ask for, or nil for --raw.
//
// In a pipe, only a flag turns decoding on. Files for Confluent's clients often name a registry, and scripts that
// use such a file expect the bytes.
func (f *decodeFlags) decoder(ctx context.Context, cmd *cobra.Command, c *connect.Flags, isTerminal bool) (*decoder, error) {
	given := cmd.Flags().Changed("schema-registry")
	switch {
	case (given || f.decode) && f.raw:
		return nil, exit.Usagef("--raw cannot be combined with --schema-registry or --decode")
	case given && f.registry == "":
		return nil, exit.Usagef("--schema-registry needs a URL, such as http://localhost:8081")
	case f.raw:
		return nil, nil
	}
	cfg, err := c.Load()
	if err != nil {
		return nil, err
	}
	d := &decoder{ctx: ctx, warnings: cmd.ErrOrStderr(), warned: map[string]bool{}}
	if !given && !f.decode && !isTerminal { // a pipe without a flag: the decoder gets no registry
		d.decodeNotePending = cfg.Settings.Property("schema.registry.url") != ""
		return d, nil
	}
	settings, err := cfg.Settings.SchemaRegistry(f.registry)
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	if settings == nil && f.decode {
		return nil, exit.Usagef("--decode needs schema.registry.url in the file for --command-config; or write --schema-registry URL")
	}
	d.registry, err = schemas.New(settings) // nil if no registry is configured
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	return d, nil
}

// decoder decodes keys and values, and warns about those that it cannot decode. A nil decoder decodes nothing.
type decoder struct {
	ctx               context.Context
	registry          *schemas.Registry // if it is nil, only the ids of schemas are shown
	decodeNotePending bool              // a registry is configured but unused, and the note that suggests --decode is not printed yet
	warnings          io.Writer
	warned            map[string]bool // the causes that were warned of
	failures          atomic.Int64    // counts what was not decoded; atomic, because a goroutine may still print when the command ends
}

// decode decodes the "key" or the "value" of a record, as part says. It returns nil if the content names no schema.
func (d *decoder) decode(r *kgo.Record, part string, content []byte) *schemas.Decoded {
	if d == nil {
		return nil
	}
	decoded := d.registry.Decode(d.ctx, schemas.Place{Topic: r.Topic, IsKey: part == "key"}, content) // d.registry may be nil
	if decoded == nil {
		return nil
	}
	switch {
	case d.decodeNotePending:
		d.decodeNotePending = false
		fmt.Fprintf(d.warnings, "note: the %s at offset %d of partition %d of %s has schema %d; add --decode to get JSON, "+
			"or --raw to hide this note\n", part, r.Offset, r.Partition, r.Topic, decoded.ID)
	case errors.Is(decoded.Err, schemas.ErrNoRegistry): // without a registry, only the id of the schema is shown
	case d.checkInterrupted(decoded) != nil: // Ctrl-C is no failure of decoding
	case decoded.Err != nil:
		d.failures.Add(1)
		d.warn(r, part, decoded.Err)
	}
	return decoded
}

// warn prints a warning, once for each cause and only for the first 20 causes.
func (d *decoder) warn(r *kgo.Record, part string, err error) {
	const most = 20
	if cause := err.Error(); !d.warned[cause] && len(d.warned) < most {
		d.warned[cause] = true
		fmt.Fprintf(d.warnings, "warning: the %s at offset %d of partition %d of %s: %s\n",
			part, r.Offset, r.Partition, r.Topic, output.Printable(cause))
	}
}

// checkInterrupted returns an error if the user has pressed Ctrl-C, and the schema of a key or value has not been fetched. The caller
// does not print such a record, so that a consumer group gets it again.
func (d *decoder) checkInterrupted(parts ...*schemas.Decoded) error {
	for _, part := range parts {
		lacksSchema := part != nil && part.Format == "" && d.registry != nil
		if lacksSchema && d.ctx.Err() != nil {
			return d.ctx.Err()
		}
	}
	return nil
}

// result returns an error if something was not decoded.
func (d *decoder) result() error {
	if d == nil || d.failures.Load() == 0 {
		return nil
	}
	return exit.Errorf(exit.Failed, "keys and values that were not decoded or do not fit their schemas: %d; all records were printed",
		d.failures.Load())
}

func (d *decoder) close() {
	if d != nil {
		d.registry.Close()
	}
}
