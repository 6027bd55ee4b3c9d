#!/bin/bash
# Usage: tsq-health PORT/ROUTE...
# Exits with 0 if one of the routes responds with 200, or reports a full disk. The engine records the output.
#
# A check runs within the container's CPU and memory limits, so it does not start Node.js.

# Sets status and body.
request() {
  local response
  status='no response' body=
  {
    printf 'GET /%s HTTP/1.0\r\nHost: 127.0.0.1:%s\r\n\r\n' "$2" "$1" >&3
    IFS= read -r -d '' -n 2000 -t 10 response <&3
  } 2>/dev/null 3<>"/dev/tcp/127.0.0.1/$1"
  [[ $response =~ ^HTTP/1\..\ ([0-9]+) ]] && status=${BASH_REMATCH[1]} body=${response#*$'\r\n\r\n'}
}

for target; do
  request "${target%%/*}" "${target#*/}"
  # Under --tls-required, plain HTTP reaches only /live and /ready.
  [[ $status == 403 && $target == */ping ]] && request "${target%%/*}" live
  echo "$target: $status${body:+ $body}"
  [[ $status == 200 ]] && exit 0
  # Only consumers can free the space, and an unhealthy container is restarted or gets no connections.
  [[ $body == 'NOK - disk not writable' ]] && request "${target%%/*}" ping
  [[ $body =~ ^NOK\ -\ (ENOSPC|EDQUOT) ]] && exit 0
done
exit 1
