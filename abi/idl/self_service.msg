service self_service 0x6300 level 8 "An account's own SSH keys and API tokens, at /svc/access"

op request 1 "Carry out a struct self_request for the account of the cluster handle `authority`. The answer is a struct self_answer. Both are private to bin/access"
  in  bytes request[3900]
  in  handle authority
  out bytes answer[3900]
  fail E_INVALID, E_NO_RIGHT, E_UNKNOWN
