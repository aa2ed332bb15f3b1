// Package replicated tests three agents on real engines that keep several copies, while their nodes
// die during puts. Its tests have the build tag "replicated", and `make test-replicated` runs them.
package replicated
