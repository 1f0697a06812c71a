# The profile for commands on this node. REDISCLI_AUTH supplies the password.
addresses 127.0.0.1:6379
user admin
tls yes
cacert foxtail-tls/ca.crt
backup-key foxtail-backup.key
