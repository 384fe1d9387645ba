// Package kubeapi sends the few requests to Kubernetes' API server that the pods of the Helm chart need.
package kubeapi

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"time"
)

// AccountDir is where Kubernetes mounts the credentials of a pod's service account.
const AccountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

const (
	requestTimeout  = 30 * time.Second
	maxResponseSize = 64 << 20
)

// Client acts as a service account, in the namespace of that account.
type Client struct {
	server    string
	namespace string
	tokenFile string
	http      http.Client
}

// InPod returns a client for the cluster in which this process runs. dir has the service account's files.
func InPod(dir string) (*Client, error) {
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set: this command runs only in the pods of the Helm chart")
	}
	namespace, err := os.ReadFile(filepath.Join(dir, "namespace"))
	if err != nil {
		return nil, fmt.Errorf("the pod has no service account: %w", err)
	}
	ca, err := os.ReadFile(filepath.Join(dir, "ca.crt"))
	if err != nil {
		return nil, fmt.Errorf("the pod has no service account: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("%s/ca.crt has no certificate", dir)
	}
	return &Client{
		server:    "https://" + net.JoinHostPort(host, port),
		namespace: string(bytes.TrimSpace(namespace)),
		tokenFile: filepath.Join(dir, "token"),
		http:      http.Client{Timeout: requestTimeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}},
	}, nil
}

// Node reads a node.
func (c *Client) Node(ctx context.Context, name string) (node Node, err error) {
	err = c.do(ctx, http.MethodGet, "/api/v1/nodes/"+url.PathEscape(name), nil, &node)
	return node, err
}

// StatefulSet reads a StatefulSet.
func (c *Client) StatefulSet(ctx context.Context, name string) (set StatefulSet, err error) {
	err = c.do(ctx, http.MethodGet, c.statefulSetPath(name), nil, &set)
	return set, err
}

// Annotate sets annotations of a StatefulSet. A nil value removes one.
func (c *Client) Annotate(ctx context.Context, name string, annotations map[string]any) error {
	patch := map[string]any{"metadata": map[string]any{"annotations": annotations}}
	return c.do(ctx, http.MethodPatch, c.statefulSetPath(name), patch, nil)
}

// Pods lists the pods of a StatefulSet.
func (c *Client) Pods(ctx context.Context, set StatefulSet) ([]Pod, error) {
	var list struct{ Items []Pod }
	err := c.do(ctx, http.MethodGet, c.podsPath()+"?labelSelector="+url.QueryEscape(set.selector()), nil, &list)
	return list.Items, err
}

// Delete deletes a pod. It fails if the pod has changed since it was read, because the reason for the deletion may be gone.
func (c *Client) Delete(ctx context.Context, pod Pod) error {
	options := map[string]any{"preconditions": map[string]any{"uid": pod.Metadata.UID, "resourceVersion": pod.Metadata.ResourceVersion}}
	return c.do(ctx, http.MethodDelete, c.podsPath()+"/"+pod.Metadata.Name, options, nil)
}

// Evict deletes a pod, unless its disruption budget is used up. It leaves a newer pod with the same name alone.
func (c *Client) Evict(ctx context.Context, pod Pod) error {
	eviction := map[string]any{
		"apiVersion": "policy/v1", "kind": "Eviction",
		"metadata":      map[string]any{"name": pod.Metadata.Name},
		"deleteOptions": map[string]any{"preconditions": map[string]any{"uid": pod.Metadata.UID}},
	}
	return c.do(ctx, http.MethodPost, c.podsPath()+"/"+pod.Metadata.Name+"/eviction", eviction, nil)
}

func (c *Client) podsPath() string { return "/api/v1/namespaces/" + c.namespace + "/pods" }

func (c *Client) statefulSetPath(name string) string {
	return "/apis/apps/v1/namespaces/" + c.namespace + "/statefulsets/" + url.PathEscape(name)
}

// Error is a refusal of the API server.
type Error struct {
	Code    int // the HTTP status
	Message string
}

func (e *Error) Error() string { return "the API server of Kubernetes responds: " + e.Message }

// HasCode reports whether err is a refusal with this HTTP status.
func HasCode(err error, code int) bool {
	refusal, ok := errors.AsType[*Error](err)
	return ok && refusal.Code == code
}

// do sends in as JSON, and decodes the response into out. Both may be nil.
func (c *Client) do(ctx context.Context, method, path string, in, out any) error {
	req, err := c.newRequest(ctx, method, path, in)
	if err != nil {
		return err
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	body := json.NewDecoder(io.LimitReader(resp.Body, maxResponseSize))
	if resp.StatusCode >= http.StatusMultipleChoices {
		var status struct{ Message string }
		_ = body.Decode(&status) // a proxy may respond without JSON
		return &Error{Code: resp.StatusCode, Message: cmp.Or(status.Message, resp.Status)}
	}
	if out == nil {
		return nil
	}
	return body.Decode(out)
}

func (c *Client) newRequest(ctx context.Context, method, path string, in any) (*http.Request, error) {
	token, err := os.ReadFile(c.tokenFile) // the kubelet renews it
	if err != nil {
		return nil, err
	}
	var body bytes.Buffer
	if in != nil {
		if err := json.NewEncoder(&body).Encode(in); err != nil {
			return nil, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, c.server+path, &body)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", "Bearer "+string(bytes.TrimSpace(token)))
	req.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		req.Header.Set("Content-Type", "application/merge-patch+json")
	}
	return req, nil
}
