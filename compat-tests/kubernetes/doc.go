// Package kubernetes tests the Helm chart.
//
// The tests named TestChart… render it, and give it to an API server without a node. scripts/test runs them.
// The tests named TestKubernetes… need a whole Kubernetes. "scripts/torture kubernetes" starts one, and runs them.
package kubernetes
