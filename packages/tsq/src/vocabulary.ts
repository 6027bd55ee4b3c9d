// The words of BullMQ, Celery, Sidekiq, RabbitMQ, Kafka, NATS and kubectl, and those of the web UI and of `Queue` that
// are no command. They only lead to the right one: a guess never runs, since it might discard messages.

import type { Vocabulary } from '@tsq/daemon/command'

export const vocabulary: Vocabulary = {
  synonyms: {
    // Nouns. A plural needs no entry.
    queue: 'channel topic',
    'stream exchange subject': 'topic',
    'consumer consumer-group consumer-groups group subscription binding': 'channel',
    'dlq dlx dead-letter dead-letters deadletter failed morgue': 'dead',
    'cron cronjob beat repeatable scheduler periodic': 'schedule',
    'job task message msg peek browse': 'list find',
    'config setting policy': 'set show',
    // Verbs.
    ls: 'list',
    get: 'list show find',
    'describe inspect view': 'show find status',
    info: 'show',
    'purge clear flush truncate clean drain': 'empty drop',
    empty: 'empty drop',
    'rm del remove destroy obliterate': 'delete drop cancel',
    delete: 'delete drop cancel',
    discard: 'drop empty',
    'revoke abort kill terminate': 'cancel',
    add: 'pub create set',
    'new declare': 'create set',
    create: 'create set',
    'publish send produce producer enqueue push put post call': 'pub',
    'consume sub subscribe receive listen read log event': 'tail',
    'watch follow': 'tail watch',
    progress: 'watch',
    'wait await': 'result',
    'retry requeue redrive reprocess resubmit': 'return rerun retry',
    'replay rewind reset reset-offsets': 'seek return',
    'resume unsuspend enable': 'unpause',
    'suspend disable': 'pause',
    'alter edit patch configure': 'set',
    update: 'replace set',
    'run-now trigger': 'promote run',
    'run-again': 'rerun',
    'health healthcheck ping node report overview cluster-status doctor': 'status',
    'count stats top monitor depth lag': 'status stat list',
    'start server serve dev': 'up nsqd',
    shutdown: 'down',
    stop: 'down cancel',
    'ui dashboard web flower admin': 'nsqadmin',
    'dump definition': 'export',
    'diff plan sync': 'apply',
  },
  advice: {
    'version v': 'write "tsq --version"',
    'worker workers work':
      'a worker is your own program, which calls work() of a Queue; "tsq tail" prints the messages of a topic',
    hold: 'write "tsq channel set <topic> <channel> hold_until=<time>"',
    'login context': 'commands read their addresses and credentials from --connection-file',
  },
}
