import { argument, repeated, type Service } from '@tsq/daemon/command'
import * as tools from '@tsq/tools'

const SOURCE = '--topic=orders --lookupd-http-address=lookup1:4161'
const RELAYING = 'See [relaying messages](../../guides/companions/relaying.md).'
const CONSUMER_NOTES = [
  'It retries a message indefinitely, whereas NSQ 1.3.0 discards it after five attempts. `--consumer-opt=max_attempts,5` restores that limit.',
  'SIGINT and SIGTERM shut it down gracefully: it completes its in-flight messages and exits within 30 s.',
]
const TAIL_NOTES = ['With `-n`, exactly the printed messages are finished.', ...CONSUMER_NOTES]

export const tail: Service = {
  main: tools.tsqTail,
  options: tools.nsqTailOptions,
  args: { topic: repeated(argument('topics to print; the same as --topic'), 0) },
  hasVersion: true,
  examples: ['orders -n 10', 'orders --json'],
  notes: [
    "It subscribes on every nsqd known to nsqlookupd, by default this machine's, and creates the topic where it is missing. Other consumers are not sent there before its first message.",
    'Without `--channel` it only watches, and takes no message. On a topic without channels it also prints the backlog, at most its newest `--mem-queue-size` messages per node, which stays for the first channel. With `--channel` it is a consumer of that channel.',
    "NSQ's nsqd has no channels that only watch, so there it refuses a topic without channels. It cannot check that with `--nsqd-tcp-address`.",
    ...TAIL_NOTES,
  ],
}

export const nsqTail: Service = {
  dropIn: 'nsq_tail',
  main: tools.nsqTail,
  options: tools.nsqTailOptions,
  hasVersion: true,
  examples: [SOURCE],
  notes: TAIL_NOTES,
}

export const stat: Service = {
  dropIn: 'nsq_stat',
  main: tools.nsqStat,
  options: tools.nsqStatOptions,
  hasVersion: true,
  examples: [`${SOURCE} --channel=billing`],
  notes: [
    "On a terminal it redraws a table; otherwise it prints NSQ's format. SIGINT, SIGTERM and SIGHUP stop it immediately.",
  ],
}

export const toFile: Service = {
  dropIn: 'nsq_to_file',
  main: tools.nsqToFile,
  options: tools.nsqToFileOptions,
  hasVersion: true,
  examples: [`${SOURCE} --output-dir=archive --gzip`],
  notes: [
    'A message is finished only after its line is synced to disk. SIGHUP closes the current file. See [archiving](../../guides/companions/archiving.md).',
    '`--datetime-format` expands `%Y` `%y` `%m` `%d` `%H` `%I` `%M` `%S` `%p` `%B` `%b` `%A` `%a` `%Z` `%z` and `%%`, and leaves other text unchanged.',
    ...CONSUMER_NOTES,
  ],
}

export const toHttp: Service = {
  dropIn: 'nsq_to_http',
  main: tools.nsqToHttp,
  options: tools.nsqToHttpOptions,
  hasVersion: true,
  examples: [`${SOURCE} --post=http://billing/orders`],
  notes: [
    `A message is finished if its request succeeds, and requeued otherwise. ${RELAYING}`,
    ...CONSUMER_NOTES,
  ],
}

export const nsqToNsq: Service = {
  dropIn: 'nsq_to_nsq',
  main: tools.nsqToNsq,
  options: tools.nsqToNsqOptions,
  hasVersion: true,
  examples: [`${SOURCE} --destination-nsqd-tcp-address=staging:4150`],
  notes: [
    `A message is finished when a destination acknowledges it or the filter excludes it. ${RELAYING}`,
    ...CONSUMER_NOTES,
  ],
}

export const toNsq: Service = {
  dropIn: 'to_nsq',
  main: tools.toNsq,
  options: tools.toNsqOptions,
  examples: ['--topic=orders --nsqd-tcp-address=queue1:4150 < orders.txt'],
  notes: [
    'Empty records are skipped, and the last record needs no delimiter. On a terminal it shows its progress. SIGINT and SIGTERM stop it after the records already read are published.',
    'A refused publish or a lost connection ends it with exit code 1. Up to 4 MB of records after the last acknowledged one may have been published by then.',
  ],
}
