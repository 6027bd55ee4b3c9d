// The routes that check, configure and drain a node.

import { text } from '@tsq/admin/fields'

import type { Section } from '../endpoint.ts'
import { anyText, flag, goBoolean, matching, textIfAny } from '../parameter.ts'
import { dryRun, option, word } from '../parameters.ts'
import { isTarget, NOT_REPLICATED, plainText, TEXT } from './shared.ts'

export const OPERATIONS = {
  'GET /ping': {
    summary: 'Check health',
    notes: 'Responds with 500 after a disk error and with 503 while draining.',
    permission: 'none',
    ...plainText,
    errors: { 500: 'NOK', 503: 'NOK' },
  },
  'GET /ready': {
    summary: 'Check that publishes are accepted',
    notes:
      "Use this as a load balancer's health check for producers. It responds with 503 while draining or stopping, after a disk error, and while replication delays or refuses publishes.",
    permission: 'none',
    ...plainText,
    errors: { 503: 'NOK' },
  },
  'GET /delivering': {
    summary: 'Check that consumers get messages',
    notes:
      "Use this as a load balancer's health check for consumers. It responds with 503 while the replicated topics are closed, and while the node is [cut off](operations.md#a-node-that-is-cut-off) from the leaders of replicated topics, is [slow](operations.md#a-node-that-is-slow) or [keeps failing](operations.md#a-machine-that-keeps-failing). It keeps responding with 200 while draining or stopping, after a disk error, and while NATS is down for all nodes; text after `OK` then says what the node lacks.",
    permission: 'none',
    ...plainText,
    errors: { 503: 'NOK' },
  },
  'GET /live': {
    summary: 'Check that the process responds',
    notes:
      'Use this to decide whether to restart nsqd. It keeps responding with 200 during problems that a restart would not fix.',
    permission: 'none',
    ...plainText,
  },
  'GET /info': {
    summary: 'Show version, addresses and features',
    optional: { limits: flag('Add `max_msg_size`.') },
    returns: ['Info'],
  },
  'GET /stats': {
    tolerates: isTarget,
    summary: 'Show depths, counters and clients',
    optional: {
      format: word('`json` selects a JSON response. Any other value selects text.', 'json', 'text'),
      topic: textIfAny('Report only the topic with this name.'),
      channel: textIfAny('Report only the channels with this name.'),
      include_clients: goBoolean(text('`false` or `0` omits clients.').schema, true),
      include_channels: goBoolean(
        text('`false` or `0` omits channels and `setting_hashes`.').schema,
        true,
      ),
      include_mem: goBoolean(text('`false` or `0` omits memory and disk use.').schema, true),
    },
    returns: ['Stats', TEXT],
  },
  'GET /diagnosis': {
    summary: "Test a replicated node's links and disks",
    notes:
      '`tsq status` combines the results of all nodes. The response takes up to 12 s if something fails. See [checks of NATS](operations.md#checks-of-nats).',
    returns: ['Diagnosis'],
    errors: NOT_REPLICATED,
  },
  'GET /metrics': { summary: 'Export Prometheus metrics', returns: [TEXT] },
  'POST /drain': {
    summary: 'Refuse publishes, deliver the backlog, then exit',
    permission: 'operate',
    returns: ['Draining'],
  },
  'POST /departed/forget': {
    summary: 'Tell discovery that a node is gone for good',
    notes:
      'This node and its nsqlookupds drop it from `/departed`. If it is still running, they do not record its next departure.',
    permission: 'operate',
    refuses: 'all',
    required: { node: anyText('HTTP address of an nsqd.') },
    returns: ['Unregistered'],
  },
  'GET /stranded': {
    summary:
      "List this node's stranded copies, which hold messages that NATS has lost or may have lost",
    permission: 'operate',
    refuses: 'all',
    returns: ['StrandedCopies'],
    errors: NOT_REPLICATED,
  },
  'POST /stranded/deliver': {
    summary:
      "Publish the pending messages of a stranded copy that are missing from the shard's stream",
    notes:
      'nsqd responds within a second and continues the delivery in the background. Repeat the request until `done` is true. The copy is not deleted.',
    permission: 'operate',
    required: { copy: anyText('The `name` of the copy, as `/stranded` lists it.') },
    optional: {
      skip: matching(
        'The `skip` from the delivery of another copy with the same `term_id`. The messages that it covers are not published again.',
        /^\d+:\d+(,\d+:\d+)*$/,
        'the value of an earlier response',
      ),
      ...dryRun,
    },
    refuses: 'all',
    returns: ['StrandedDelivery'],
    errors: { 404: 'COPY_NOT_FOUND', 409: 'COPY_IN_USE', ...NOT_REPLICATED },
  },
  'POST /stranded/drop': {
    summary: 'Delete a stranded copy',
    permission: 'operate',
    required: { copy: anyText('The `name` of the copy, as `/stranded` lists it.') },
    refuses: 'all',
    errors: { 404: 'COPY_NOT_FOUND', 409: 'COPY_IN_USE', ...NOT_REPLICATED },
  },
  'GET /config/:opt': {
    summary: 'Show an option',
    notes: 'A string is returned as plain text, which may be empty, and any other value as JSON.',
    required: { opt: option() },
    returns: ['*/*'],
    errors: { 400: 'INVALID_OPTION' },
  },
  'PUT /config/:opt': {
    summary: 'Change an option until nsqd stops',
    permission: 'operate',
    notes: 'The body is a log level or a JSON array of addresses.',
    required: { opt: option(['log_level', 'nsqlookupd_tcp_addresses']) },
    body: TEXT,
    returns: ['application/json'],
    errors: { 400: 'INVALID_OPTION INVALID_VALUE', 413: 'INVALID_VALUE' },
  },
} satisfies Section
