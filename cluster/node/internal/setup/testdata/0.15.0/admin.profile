# The administrator's profile. Select it with --profile or FOXTAILCLI_PROFILE.
addresses fox1:6379,10.0.0.2:6379,fox3:6379
user admin
password-file secrets/admin.password
tls yes
cacert ca.crt
backup-key secrets/backup.key
