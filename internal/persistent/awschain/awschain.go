// Package awschain finds the credentials, the region and the endpoint of this process as AWS's tools do: in variables,
// profiles, a credential_process, single sign-on, and the roles of EKS, ECS and EC2.
package awschain

import (
	"context"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/smithy-go/logging"

	"github.com/framedb/framedb/client/wire"
)

const (
	defaultRegion = "us-east-1"
	// chainTimeout lets a program learn within 10 s that its source of credentials hangs.
	chainTimeout = 8 * time.Second
	// These limits leave time for a second request.
	requestTimeout = 4 * time.Second
	requestTries   = 2
	maxBackoff     = 500 * time.Millisecond
)

// Keys are secret. They must reach no error, log or file.
type Keys struct {
	Access string `json:"access"`
	Secret string `json:"secret"`
	Token  string `json:"token,omitempty"`
	// Expires is zero if the keys name no end.
	Expires time.Time `json:"expires,omitzero"`
	// IsFromFile says that a tool may replace them at any time.
	IsFromFile bool `json:"from_file,omitempty"`
}

// Retrieve runs the chain anew, so it also finds a login that has happened since the last call.
//
// Errors: ErrForbidden and ErrUnavailable, with Field "credentials" and the remedy.
func Retrieve(ctx context.Context) (Keys, error) {
	ctx, cancel := context.WithTimeout(ctx, chainTimeout)
	defer cancel()

	var sts stsSettings
	cfg, err := load(ctx, nil, &sts)
	if err != nil {
		return Keys{}, err
	}

	found, err := runChain(ctx, cfg, &sts)
	if err != nil {
		return Keys{}, explain(cfg, err, ctx.Err() != nil)
	}

	keys := Keys{Access: found.AccessKeyID, Secret: found.SecretAccessKey, Token: found.SessionToken}
	keys.IsFromFile = strings.HasPrefix(found.Source, "SharedConfigCredentials")
	if found.CanExpire {
		keys.Expires = found.Expires
	}
	return keys, nil
}

func runChain(ctx context.Context, cfg aws.Config, sts *stsSettings) (aws.Credentials, error) {
	if command, isSource := processOf(cfg); command != "" {
		printed, err := runProcess(ctx, command)
		if err != nil || !isSource {
			return printed, err
		}
		sts.printed = printed
	}
	return cfg.Credentials.Retrieve(ctx)
}

// SecretPaths returns the files and directories in which the chain may find secrets. Some are empty.
func SecretPaths() []string {
	return []string{
		filepath.Dir(config.DefaultSharedCredentialsFilename()), pathIn("AWS_SHARED_CREDENTIALS_FILE"), pathIn("AWS_CONFIG_FILE"),
		os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"), os.Getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"),
	}
}

// load reads variables and files. It sends no request. Unless credentials is nil, it takes the place of the chain.
func load(ctx context.Context, credentials aws.CredentialsProvider, sts *stsSettings) (aws.Config, error) {
	retryer := func() aws.Retryer {
		return retry.NewStandard(func(o *retry.StandardOptions) { o.MaxAttempts, o.MaxBackoff = requestTries, maxBackoff })
	}

	cfg, err := config.LoadDefaultConfig(ctx,
		config.WithSharedConfigFiles([]string{configFile()}),
		config.WithSharedCredentialsFiles([]string{credentialsFile()}),
		config.WithCredentialsProvider(credentials),
		config.WithAssumeRoleCredentialOptions(sts.forRole),
		config.WithWebIdentityRoleCredentialOptions(sts.forWebIdentity),
		config.WithDefaultRegion(defaultRegion),
		config.WithDefaultsMode(aws.DefaultsModeLegacy), // the mode auto asks EC2 for its region
		config.WithLogger(logging.Nop{}),
		config.WithRetryer(retryer),
		config.WithHTTPClient(awshttp.NewBuildableClient().WithTimeout(requestTimeout)),
	)
	sts.url = cfg.BaseEndpoint

	if _, needsCode := errors.AsType[config.AssumeRoleTokenProviderNotSetError](err); needsCode {
		return cfg, failure(wire.CodeForbidden,
			"the AWS profile asks for an MFA code: unset AWS_PROFILE, and set the variables that aws configure export-credentials --profile NAME --format env prints")
	}
	if err != nil {
		return cfg, failure(wire.CodeForbidden, "the AWS configuration is not usable: check AWS_PROFILE and ~/.aws/config (%v)", err)
	}
	return cfg, nil
}

func explain(cfg aws.Config, err error, isLate bool) error {
	_, isOfProcess := errors.AsType[*processcreds.ProviderError](err)
	_, isOfNetwork := errors.AsType[*url.Error](err)

	switch {
	case isOfProcess && isLate:
		return failure(wire.CodeUnavailable,
			"the credential_process of the AWS profile has not finished within %v: run it by hand to log in, or to see why. "+
				"If it always prompts, set the variables that aws configure export-credentials --format env prints", chainTimeout)
	case isOfProcess: // that error quotes the output, with its secrets
		return failure(wire.CodeForbidden,
			"the credential_process of the AWS profile has failed, or has not printed credentials as JSON: run it by hand to see why")
	case aws.IsCredentialsProvider(cfg.Credentials, (*ec2rolecreds.Provider)(nil)): // the end of the chain
		return failure(wire.CodeForbidden,
			"no AWS credentials were found: set AWS_PROFILE, or AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give this machine a role. "+
				"A public bucket needs the option anonymous")
	case isOfNetwork, isLate:
		return failure(wire.CodeUnavailable, "the service that issues the AWS credentials does not answer: check the network (%v)", err)
	}
	return failure(wire.CodeForbidden,
		"AWS has issued no credentials: log in again, as with aws sso login, or check the role and its trust policy (%v)", err)
}

func failure(code wire.Code, format string, args ...any) error {
	return wire.InField("credentials", wire.Errorf(code, format, args...))
}
