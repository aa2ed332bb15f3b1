package awschain

import (
	"net"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
)

// WantsDualStack reports whether requests go to AWS's hosts that also have IPv6. The setting is "true" or "false".
// Without it, they do only if this machine has a network without IPv4, because those hosts bypass private endpoints.
func WantsDualStack(setting string) bool {
	if setting != "" {
		return strings.EqualFold(setting, "true")
	}

	// Each interface counts by itself: a bridge for containers has IPv4 even if the machine's network has none.
	interfaces, _ := net.Interfaces() // AWS's default applies if they are unknown
	return slices.ContainsFunc(interfaces, func(i net.Interface) bool {
		addresses, _ := i.Addrs()
		return i.Flags&net.FlagUp != 0 && hasOnlyIPv6(addresses)
	})
}

// hasOnlyIPv6 ignores loopback and link-local addresses.
func hasOnlyIPv6(addresses []net.Addr) bool {
	hasIPv6 := false
	for _, address := range addresses {
		network, isIP := address.(*net.IPNet)
		switch {
		case !isIP || !network.IP.IsGlobalUnicast():
		case network.IP.To4() != nil:
			return false
		default:
			hasIPv6 = true
		}
	}
	return hasIPv6
}

// dualStackSetting combines the general setting with the one that a profile nests below "s3 =". Either can switch it on.
func dualStackSetting(general aws.DualStackEndpointState, nested string) string {
	switch {
	case general == aws.DualStackEndpointStateEnabled:
		return "true"
	case general == aws.DualStackEndpointStateDisabled && nested == "":
		return "false"
	}
	return nested
}
