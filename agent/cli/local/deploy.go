package local

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/deploy/kustomize"
)

// Deploy is `framedb deploy`.
func Deploy() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "deploy",
		Short: "Print Kubernetes manifests, or clean up after an uninstall",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(renderCommand(), cleanCommand())
	return cmd
}

func renderCommand() *cobra.Command {
	var o kustomize.Options
	cmd := &cobra.Command{
		Use:   "render",
		Short: "Print the objects of an overlay, as kubectl apply -k would apply them",
		Long: `Print the objects of an overlay of deploy/kustomize as YAML. They are identical to
what kubectl apply -k applies, because both use the same library. The overlays are:

  base            an agent on each node, three nodes or more
  single          one node, such as a laptop's
  production      the base with TLS, and more memory
  example-app     an application for a running deployment, which reads frames
                  through the node's sockets
  example-job     workers that process a bucket's folder; --image is their image
  example-follow  a worker on each node, which also processes later objects
  removal         deletes what an uninstalled deployment left on the nodes,
                  apart from buckets`,
		Example: `  framedb deploy render --overlay production --image registry.example/framedb:v1.2.3 | kubectl apply -f -
  framedb deploy render --component podmonitor`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			objects, err := kustomize.Render(o)
			if err != nil {
				return err
			}
			_, err = cmd.OutOrStdout().Write(objects)
			return err
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Overlay, "overlay", kustomize.Base, "one of "+strings.Join(kustomize.Overlays(), ", "))
	f.StringSliceVar(&o.Components, "component", nil, "component to add to the overlay: "+strings.Join(kustomize.Components(), ", ")+"; repeatable")
	f.StringVar(&o.Image, "image", "", "the framedb container image (default: "+kustomize.Image+")")
	f.StringVar(&o.Namespace, "namespace", "", "the namespace (default: the overlay's)")
	complete := func(values []string) cobra.CompletionFunc {
		return cobra.FixedCompletions(values, cobra.ShellCompDirectiveNoFileComp)
	}
	for flag, values := range map[string][]string{"overlay": kustomize.Overlays(), "component": kustomize.Components()} {
		if err := cmd.RegisterFlagCompletionFunc(flag, complete(values)); err != nil {
			panic(fmt.Errorf("register flag completion: %w", err))
		}
	}
	return cmd
}

func cleanCommand() *cobra.Command {
	var hold, deleteBuckets bool
	cmd := &cobra.Command{
		Use:   "clean [DIRECTORY...]",
		Short: "Delete the data directories of uninstalled agents",
		Long: `Delete the data directories of uninstalled agents, including the Raft log, spooled
frames and sockets. Nothing is deleted if any directory is in use by an agent or
is not a data directory. A missing directory is not an error.

Buckets and databases stay, unless you give --delete-buckets. The overlay "removal"
runs the command on each node, and the component "delete-buckets" adds that flag.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			kept, err := datadir.Clean(args, deleteBuckets)
			for _, path := range kept {
				if deleteBuckets {
					fmt.Fprintf(cmd.OutOrStdout(), "kept %s, which is another agent's bucket\n", path)
				} else {
					fmt.Fprintf(cmd.OutOrStdout(), "kept the buckets and databases in %s; --delete-buckets deletes them\n", path)
				}
			}
			if err != nil {
				return err
			}

			if hold {
				<-cmd.Context().Done()
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&deleteBuckets, "delete-buckets", false, "also delete the buckets and databases in the directories, with all their objects")
	cmd.Flags().BoolVar(&hold, "hold", false, "keep running until a signal arrives, as a DaemonSet's pod must")
	return cmd
}
