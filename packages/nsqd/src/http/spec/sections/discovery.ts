// The routes that replace nsqlookupd's in a cluster with gossip.

import { boolean } from '@tsq/admin/fields'

import type { Section } from '../endpoint.ts'
import { anyText, goBoolean } from '../parameter.ts'
import { anyTopic } from '../parameters.ts'
import { NO_TOPIC } from './shared.ts'

const NEEDS_GOSSIP = 'This route exists only with `--gossip-address`.'
const gossip = { notes: `${NEEDS_GOSSIP} With \`--http-auth-lookups=false\` it needs no secret.` }

export const DISCOVERY = {
  'GET /lookup': {
    summary: 'List the nodes that have a topic',
    ...gossip,
    required: { topic: anyTopic },
    returns: ['Lookup'],
    errors: NO_TOPIC,
  },
  'GET /nodes': {
    summary: 'List all nodes',
    ...gossip,
    optional: { only_topic: anyText("List at most this topic among each node's topics.") },
    returns: ['Nodes'],
  },
  'GET /departed': {
    summary: 'List the nodes that have recently left',
    ...gossip,
    optional: { topic: anyText('Leave out the nodes that are known not to have had this topic.') },
    returns: ['Departed'],
  },
  'GET /topics': { summary: "List the cluster's topics", ...gossip, returns: ['Topics'] },
  'GET /channels': {
    summary: "List a topic's channels",
    ...gossip,
    required: { topic: anyTopic },
    returns: ['Channels'],
  },
  'POST /topic/tombstone': {
    summary: 'Tell a node that the next `/topic/delete` is meant for it alone',
    notes: `${NEEDS_GOSSIP} The tombstone affects only replicated topics, and hides no node from lookups. With \`--http-auth-tombstones=false\` it needs no secret.`,
    permission: 'manage',
    required: { topic: anyTopic, node: anyText('HTTP address of an nsqd.') },
    optional: {
      relayed: goBoolean(
        boolean('Set by a node that relays the request to another node.').schema,
        false,
      ),
    },
    errors: { 503: 'NOT_RELAYED' },
  },
} satisfies Section
