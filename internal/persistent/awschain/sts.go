package awschain

import (
	"cmp"
	"context"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
)

// stsSettings applies AWS_ENDPOINT_URL or a profile's endpoint_url to STS. The SDK builds its clients for roles before
// it reads those, and would send the token that is meant for a private server to Amazon.
type stsSettings struct {
	// url is set after the configuration is loaded. It stays nil for Amazon's.
	url *string
	// printed has the credentials of a credential_process, which Retrieve has run in the SDK's place.
	printed aws.Credentials
}

func (e *stsSettings) forRole(o *stscreds.AssumeRoleOptions) {
	if client, isBuilt := o.Client.(*sts.Client); isBuilt {
		o.Client = stsClient{client, e}
	}
}

func (e *stsSettings) forWebIdentity(o *stscreds.WebIdentityRoleOptions) {
	if client, isBuilt := o.Client.(*sts.Client); isBuilt {
		o.Client = stsClient{client, e}
	}
}

// apply keeps an endpoint that is configured for STS alone.
func (e *stsSettings) apply(o *sts.Options) {
	o.BaseEndpoint = cmp.Or(o.BaseEndpoint, e.url)
	if isProcess(o.Credentials) {
		o.Credentials = credentials.StaticCredentialsProvider{Value: e.printed}
	}
}

type stsClient struct {
	client   *sts.Client
	settings *stsSettings
}

func (c stsClient) AssumeRole(ctx context.Context, in *sts.AssumeRoleInput, opts ...func(*sts.Options)) (*sts.AssumeRoleOutput, error) {
	return c.client.AssumeRole(ctx, in, append(opts, c.settings.apply)...)
}

func (c stsClient) AssumeRoleWithWebIdentity(
	ctx context.Context, in *sts.AssumeRoleWithWebIdentityInput, opts ...func(*sts.Options),
) (*sts.AssumeRoleWithWebIdentityOutput, error) {
	return c.client.AssumeRoleWithWebIdentity(ctx, in, append(opts, c.settings.apply)...)
}
