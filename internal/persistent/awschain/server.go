package awschain

import (
	"cmp"
	"context"
	"net/url"
	"path/filepath"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/framedb/framedb/client/wire"
)

// Server says where S3 is. The fields are those of s3client.Target.
type Server struct {
	Endpoint string `json:"endpoint"`
	Region   string `json:"region"`
	CAFile   string `json:"ca_file,omitempty"`
	Insecure bool   `json:"insecure,omitempty"`

	VirtualHost bool `json:"virtual_host,omitempty"`
	// DualStack selects AWS's hosts that also have IPv6. Target lacks it.
	DualStack bool `json:"dual_stack,omitempty"`
}

// FindServer needs no credentials, and sends no request.
//
// Errors: ErrInvalidArgument with Field "endpoint"; those of Retrieve for an unusable profile, unless a variable
// names the endpoint.
func FindServer(ctx context.Context) (Server, error) {
	cfg, err := load(ctx, aws.AnonymousCredentials{}, &stsSettings{})
	env, profile := sourcesOf(cfg)
	if err != nil {
		env, _ = config.NewEnvConfig() // Retrieve reports a wrong variable
		if configuredEndpoint(ctx, env, profile) == "" {
			return Server{}, err
		}
		cfg.Region = cmp.Or(env.Region, defaultRegion)
	}

	endpoint, err := url.Parse(cmp.Or(configuredEndpoint(ctx, env, profile), amazonEndpoint(cfg.Region)))
	if err == nil && endpoint.Host != "" && strings.Trim(endpoint.Path, "/") != "" {
		return Server{}, wire.InField("endpoint", wire.Errorf(wire.CodeInvalidArgument,
			"AWS_ENDPOINT_URL or the profile's endpoint_url has a path, and FrameDB cannot reach S3 below a path: "+
				"give https://HOST or http://HOST:PORT of the server itself"))
	}
	if err != nil || !isOnlyServer(endpoint) { // the error does not repeat it, because it may have a password
		return Server{}, wire.InField("endpoint", wire.Errorf(wire.CodeInvalidArgument,
			"AWS_ENDPOINT_URL or the profile's endpoint_url is not usable: give https://HOST or http://HOST:PORT, without a path"))
	}

	server := Server{Endpoint: endpoint.Host, Region: cfg.Region, Insecure: endpoint.Scheme == "http"}
	nested := s3Settings(cmp.Or(env.SharedConfigProfile, config.DefaultSharedConfigProfile))
	dualStack := cmp.Or(env.UseDualStackEndpoint, profile.UseDualStackEndpoint)
	server.VirtualHost = nested["addressing_style"] == "virtual"
	server.DualStack = WantsDualStack(dualStackSetting(dualStack, nested["use_dualstack_endpoint"]))

	if bundle := cmp.Or(env.CustomCABundle, profile.CustomCABundle); bundle != "" && !server.Insecure {
		server.CAFile, err = filepath.Abs(bundle)
	}
	return server, err
}

func sourcesOf(cfg aws.Config) (env config.EnvConfig, profile config.SharedConfig) {
	for _, source := range cfg.ConfigSources {
		switch source := source.(type) {
		case config.EnvConfig:
			env = source
		case config.SharedConfig:
			profile = source
		}
	}
	return env, profile
}

// configuredEndpoint prefers variables to the profile, and within each the endpoint of S3 to that of all services.
func configuredEndpoint(ctx context.Context, env config.EnvConfig, profile config.SharedConfig) string {
	if aws.ToBool(cmp.Or(env.IgnoreConfiguredEndpoints, profile.IgnoreConfiguredEndpoints)) {
		return ""
	}

	ofVariable, _, _ := env.GetServiceBaseEndpoint(ctx, "S3") // neither can fail
	ofProfile, _, _ := profile.GetServiceBaseEndpoint(ctx, "S3")
	return cmp.Or(ofVariable, env.BaseEndpoint, ofProfile, profile.BaseEndpoint)
}

// amazonEndpoint is the same for all regions that share their buckets' names, so that results do not depend on
// AWS_REGION. The S3 client replaces it by the region's host.
func amazonEndpoint(region string) string {
	switch {
	case strings.HasPrefix(region, "cn-"):
		return "https://s3.cn-north-1.amazonaws.com.cn"
	case strings.HasPrefix(region, "us-gov-"):
		return "https://s3.us-gov-west-1.amazonaws.com"
	}
	return "https://s3.amazonaws.com"
}

func isOnlyServer(u *url.URL) bool {
	isHTTP := u.Scheme == "http" || u.Scheme == "https"
	return isHTTP && u.Host != "" && u.User == nil && u.RawQuery == ""
}
