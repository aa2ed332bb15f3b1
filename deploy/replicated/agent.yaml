# FrameDB's agent, as /etc/framedb/agent.yaml. prepare.sh fills in the names and addresses.
node_name: THIS_NAME
advertise: THIS_ADDRESS
node_tag: [site]
data_dir: /var/lib/framedb
listen: ":5000"
join: [ADDRESS_1:5002, ADDRESS_2:5002, ADDRESS_3:5002]
expect: 3

tls_cert_file: /etc/framedb/agent.crt
tls_key_file: /etc/framedb/agent.key
tls_ca_file: /etc/framedb/ca.crt
password_file: /etc/framedb/password
former_password_file: /etc/framedb/former-password
app_password_file: /etc/framedb/app-password
gossip_key_file: /etc/framedb/gossip.key
api_tokens_file: /etc/framedb/tokens
audit_file: /var/lib/framedb/audit.log

# Each agent uses the Garage of its own server, so no agent depends on one other server.
stores:
  - name: garage
    endpoint: 127.0.0.1:3900
    insecure: true
    region: garage
    bucket: framedb
    access_key_file: /etc/framedb/s3-access
    secret_key_file: /etc/framedb/s3-secret
