package schemas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
)

// This file downloads a schema from a Confluent schema registry, with all schemas that it refers to. The registry stores schemas
// under names called "subjects", and may group subjects into "contexts".

// sources has a schema and all that it refers to.
type sources struct {
	kind  string       // the registry's schemaType
	texts []schemaText // each one comes after those that it refers to
	size  int          // the memory estimate: the texts, plus what a format's parser keeps for them
}

type schemaText struct {
	name string // the name under which another schema imports it; "" for the schema of the record itself
	text string
}

// reference says that a schema imports a version of another subject, under Name.
type reference struct {
	Name, Subject string
	Version       int
}

// download collects a schema and its references from one URL.
type download struct {
	sources
	client *client
	seen   map[reference]bool
	got    map[string]*response // by path
}

// run fetches the schema with an id, and its references. The first request names the subject, which makes Confluent's registry
// search all contexts. That request can fail, because other registries search only the named subject, or because the user is not
// allowed to read the subject. A second request then names no subject.
func (d *download) run(ctx context.Context, id int32, subject string) error {
	path := fmt.Sprintf("/schemas/ids/%d", id)
	var r *response
	var err error
	if subject != "" {
		r, err = d.client.get(ctx, path+"?subject="+url.QueryEscape(subject))
	}
	if subject == "" || errors.Is(err, errNotFound) || errors.Is(err, errForbidden) {
		r, err = d.client.get(ctx, path)
	}
	if err != nil {
		return err
	}
	d.kind = r.SchemaType
	if d.kind == "JSON" {
		r.References = nil // jsonCodec needs none
	}
	return d.add(ctx, "", r.Subject, r)
}

// add fetches the schemas that r refers to, and then appends r's own schema to d.texts. subject is the subject of r. name is
// the name by which another schema has imported r, or "" for the first schema.
func (d *download) add(ctx context.Context, name, subject string, r *response) error {
	d.size += len(r.Schema)
	for _, ref := range r.References {
		d.size += len(ref.Name) + len(ref.Subject) + len(subject) // inContextOf may add a part of subject to the reference
	}
	if d.size > maxSchema {
		return errHugeSchema
	}
	for _, ref := range r.References {
		ref.Subject = inContextOf(subject, ref.Subject)
		if d.seen[ref] { // each format decides later whether it allows circular references
			continue
		}
		if len(d.seen) == maxReferences {
			return fmt.Errorf("it has more than %d references", maxReferences)
		}
		d.seen[ref] = true
		version := "latest"
		if ref.Version > 0 {
			version = fmt.Sprint(ref.Version)
		}
		// deleted=true also finds a version that was soft-deleted after this schema was registered.
		referred, err := d.getCached(ctx, "/subjects/"+url.PathEscape(ref.Subject)+"/versions/"+version+"?deleted=true")
		if err == nil {
			err = d.add(ctx, cmp.Or(ref.Name, ref.Subject, "reference"), ref.Subject, referred)
		}
		if errors.Is(err, errNotFound) { // do not wrap it, or the callers would report their own schema as missing
			return fmt.Errorf("it refers to version %s of the subject %q, which %v", version, ref.Subject, errNotFound)
		}
		if err != nil {
			return err
		}
	}
	d.texts = append(d.texts, schemaText{name, r.Schema})
	return nil
}

// getCached is client.get with a cache, because references with different names can lead to the same path.
func (d *download) getCached(ctx context.Context, path string) (r *response, err error) {
	r = d.got[path]
	if r == nil {
		r, err = d.client.get(ctx, path)
		d.got[path] = r
	}
	return r, err
}

// inContextOf returns the subject in the context of parent, unless the subject names its own context. A subject with a context
// has the form ":.context:name".
func inContextOf(parent, subject string) string {
	rest, has := strings.CutPrefix(parent, ":.")
	if !has || strings.HasPrefix(subject, ":.") {
		return subject
	}
	name, _, _ := strings.Cut(rest, ":")
	return ":." + name + ":" + subject
}
