package field

// UserDenied lists those of raft|transfer, raft|snapshot and raft|server that the user who has asked may not run, with
// spaces between them. Only the first member of a reply has the field, and only if the list is not empty.
const UserDenied = "user_denied"
