package kubernetes

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// AgentSecret is the Secret in which agents without a secret_file share their secret, under AgentSecretKey.
// It is not PasswordSecret, which programs mount.
const (
	AgentSecret    = "framedb-secret"
	AgentSecretKey = "secret"
)

// SharedSecret returns the text of the agents' secret, which is empty if the key is missing. If the Secret
// does not exist, the first caller creates it with the proposed text.
//
// Errors: ErrUnavailable.
func SharedSecret(ctx context.Context, client Client, namespace, proposed string) (string, error) {
	got, err := getOrCreateSecret(ctx, client, namespace, AgentSecret, map[string][]byte{AgentSecretKey: []byte(proposed)})
	if err != nil {
		return "", err
	}
	return string(got.Data[AgentSecretKey]), nil
}

// getOrCreateSecret gives all agents the same Secret, even if they start at once.
func getOrCreateSecret(ctx context.Context, client Client, namespace, name string, data map[string][]byte) (*corev1.Secret, error) {
	secrets := client.Secrets(namespace)
	got, err := secrets.Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		got, err = secrets.Create(ctx, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: data}, metav1.CreateOptions{FieldManager: manager})
	}
	if apierrors.IsAlreadyExists(err) { // another agent was first
		got, err = secrets.Get(ctx, name, metav1.GetOptions{})
	}

	if err != nil {
		return nil, apiError("read the Secret "+name, err)
	}
	return got, nil
}
