# The objects of deploy/kustomize/components/tokens: a file of tokens, besides those of framedb token create.
# The agents wait for this Secret:
#   echo "admin admin $(head -c 32 /dev/urandom | base64)" > tokens
#   kubectl -n framedb create secret generic framedb-tokens --from-file=tokens
# Tokens cross the network in plaintext, unless you also give values-production.yaml.
tokensSecret: framedb-tokens
