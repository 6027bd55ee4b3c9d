// The reference page of nsqd's HTTP API, for scripts/reference.ts.

import type { Schema } from '@tsq/admin/fields'

import { SCHEMAS } from './bodies.ts'
import type { Content, Endpoint } from './endpoint.ts'
import { SECTIONS } from './endpoints.ts'
import { codeList, COMMON_ERRORS } from './openapi.ts'
import { type Scope, scopeOf } from './scopes.ts'

export { openApiDocument } from './openapi.ts'

/** The weakest word of an authorization that grants each. */
const PERMISSION_WORDS: Readonly<Record<string, string>> = {
  none: 'no secret needed',
  publish: 'publish_only',
  subscribe: 'subscribe_only',
  manage_channel: 'subscribe',
}

const MAX_CHOICES_SHOWN = 5

const INTRODUCTION = `# nsqd HTTP API

nsqd serves these routes on \`--http-address\` (port 4151) and \`--https-address\`. A request acts on that node, or with
\`cluster=true\` on [the whole cluster](#in-a-cluster). [nsqd-openapi.json](nsqd-openapi.json)
describes the same routes in OpenAPI 3.1.

Parameters go in the query string; [consumers](http-consumers.md) may also send them in the body. A route refuses a parameter that it would not honour, and an invalid value even if the request does not need it.
The routes that NSQ has too, and the probes, only log a name that means nothing to any route, since proxies and NSQ's clients add such parameters.
**NSQ ignores unknown parameters**, so check \`features\` in \`/info\` before you rely on \`dry_run\` or \`keep_unread\`.

With [users](../guides/run/security.md#users), which imply \`--http-auth\`, a route needs the permission listed, or any valid secret if none is listed.
After \`NOT_REPLICATED\` or \`NOT_SAVED\` a change may be in effect on this node without being durable yet.
On a [full disk](disks.md#full-disks), creating a channel, pausing, emptying and deleting succeed although they are not saved yet.

An error has an [Error](#error) body. Any route may respond with these:`

const IN_A_CLUSTER = `## In a cluster

A node may have only a part of a topic's messages, or none. With \`cluster=true\`, it asks the other replicated nodes and answers for all, so one
address or a load balancer is enough. The permissions are the same, and the parameter also works on a node that is alone.
Each route below states its scope.

\`\`\`sh
curl -X POST 'http://127.0.0.1:4151/message/cancel?topic=mail&publish_id=trial-17&cluster=true'
\`\`\`

A JSON response has \`"scope":"cluster"\` if the parameter was honoured, and \`"scope":"node"\` if other nodes may have more. Without the
parameter, NSQ's routes respond as in NSQ. Nodes without the feature \`cluster\` in \`/info\` refuse or ignore it on the routes for messages.

A part cannot be asked while its partition changes its leader, or while its node is down and no other has taken over. The response is then never 404:

| Request | While a part cannot be asked |
| --- | --- |
| Find, cancel, promote, replace, rerun | Succeeds if another part has the pending message, or the record. Otherwise 503 |
| List | Returns what was found, and names the rest in \`missing\`. 503 if nothing was found |
| Count, \`/stats\`, dry run, seek | 503 |
| Return or drop dead letters | Takes those that it reaches. 503 instead of \`"left":0\`, unless it has taken every id that was named |

| 503 | Meaning |
| --- | --- |
| \`INCOMPLETE\` | Nothing was changed. \`detail\` names the part. Repeat the request |
| \`NOT_REPLICATED\` | The change may have been made, or was made in part |

- In a local topic, a seek stays on the node that gets it, and its response has \`missing\`. An empty is refused with 400
  \`UNSUPPORTED_ARG\` if other nodes may have the topic: send it to each node without the parameter.
- A node waits up to 8 s for another's answer, or 30 s for a change. It gives up on a node that has stopped announcing itself.
- \`limit\` applies to the whole response, except in \`/channel/messages\`. Dead letters are taken one node after another; \`limit_bytes\`
  applies to each node, and \`after\` is refused.
- \`/stats\` adds up \`topics\`, without latency percentiles. Its other fields describe the node that responds.
- Nodes do not ask each other about a topic that is not replicated. Every other node that nsqlookupd or gossip lists for it, or that has
  left, is then a part that cannot be asked. Except for an empty, a change to a topic, channel or schedule is made on the one node, and its response has \`missing\`
  ([Scope](#scope)). Use \`tsq\` or [Admin](node-library.md#from-a-program) for such nodes.`

const SCOPE_TEXTS: Readonly<Record<Scope, string>> = {
  gathered: 'this node, or all with `cluster=true`',
  catalog: 'this node, or all with `cluster=true` or for a replicated topic',
  shared: 'all replicated nodes, or else this node',
  routed: 'all nodes for a replicated topic, or else this node',
  discovery: 'what discovery knows',
  node: 'this node',
}

export function httpReference(): string {
  const errors = Object.entries(COMMON_ERRORS).map(([status, [codes, cause]]) => [
    status,
    codeList(codes),
    cause,
  ])
  const blocks = [INTRODUCTION, table(['Status', 'Codes', 'Cause'], errors), IN_A_CLUSTER]
  for (const [title, endpoints] of Object.entries(SECTIONS)) {
    blocks.push(`## ${title}`)
    for (const [route, endpoint] of Object.entries(endpoints))
      blocks.push(`### ${route}`, ...describe(endpoint, scopeOf(route)))
  }
  blocks.push('## JSON bodies')
  for (const [name, { description = '', properties = {}, required = [] }] of Object.entries(
    SCHEMAS,
  )) {
    blocks.push(`### ${name}`, description, fieldTable('Field', properties, required))
  }
  return `${blocks.filter((block) => block !== '').join('\n\n')}\n`
}

function describe(endpoint: Endpoint, scope: Scope): string[] {
  const {
    summary,
    notes = '',
    permission,
    required = {},
    optional,
    body,
    returns,
    returnsWith,
    errors = {},
  } = endpoint
  const extra = returnsWith ? `; with \`${returnsWith[0]}\`, ${link(returnsWith[1])}` : ''
  const codes = Object.entries(errors)
    .map(([status, list]) => `${status} ${codeList(list)}`)
    .join('; ')
  const schemas = Object.entries({ ...required, ...optional }).map(
    ([name, { schema }]) => [name, schema] as const,
  )
  const facts = [
    body && `- Body: ${link(body)}`,
    `- Response: ${returns?.map(link).join(' or ') ?? 'empty'}${extra}`,
    codes && `- Errors${endpoint.plain === true ? ' (plain text)' : ''}: ${codes}`,
    permission && `- Permission: ${PERMISSION_WORDS[permission] ?? permission}`,
    `- Scope: ${SCOPE_TEXTS[scope]}`,
  ]
  return [
    `${summary}. ${notes}`,
    fieldTable('Parameter', Object.fromEntries(schemas), Object.keys(required)),
    facts.filter(Boolean).join('\n'),
  ]
}

function fieldTable(
  heading: string,
  fields: Readonly<Record<string, Schema>>,
  required: readonly string[],
): string {
  const rows = Object.entries(fields).map(([name, schema]) => [
    `\`${name}\`${required.includes(name) ? '' : ' (optional)'}`,
    typeOf(schema),
    `${schema.description ?? ''}${schema.default === undefined ? '' : ` Default: ${schema.default}.`}`,
  ])
  return rows.length === 0 ? '' : table([heading, 'Type', 'Description'], rows)
}

function typeOf({ $ref, type = [], items, enum: choices, minimum, maximum }: Schema): string {
  if ($ref !== undefined) return link($ref.split('/').at(-1) as Content)
  if (choices !== undefined && choices.length <= MAX_CHOICES_SHOWN)
    return choices
      .filter((choice) => choice !== '')
      .map((choice) => `\`${choice}\``)
      .join(', ')
  if (maximum !== undefined) return `${minimum} to ${maximum}`
  return [type]
    .flat()
    .map((one) => (one === 'array' && items ? `array of ${typeOf(items)}` : one))
    .join(' or ')
}

function link(content: Content): string {
  return content in SCHEMAS ? `[${content}](#${content.toLowerCase()})` : `\`${content}\``
}

function table(heading: readonly string[], rows: readonly (readonly string[])[]): string {
  return [heading, heading.map(() => '---'), ...rows]
    .map((row) => `| ${row.join(' | ')} |`)
    .join('\n')
}
