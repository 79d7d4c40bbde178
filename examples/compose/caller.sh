#!/bin/sh
# Sends requests to each URL, without retries. Prints every failure, and regular totals.
# With BODY, they are POST requests, and the totals show the last response.
send() { timeout 10 wget -qO- ${BODY:+--post-data "$BODY"} "$1" 2>&1; }

call() {
  echo "$1 waiting for the first response"
  until send "$1" >/dev/null; do sleep 1; done
  sent=0 failed=0
  while sleep 0.05; do
    sent=$((sent + 1))
    if ! response=$(send "$1"); then
      failed=$((failed + 1))
      echo "$1 FAILED: $response"
    fi
    [ $((sent % 40)) != 0 ] || echo "$1 $sent sent, $failed failed${BODY:+, last: $response}"
  done
}

trap exit TERM
for url; do call "$url" & done
wait
