// nsqd's response about moving a topic's logs to its leader.

import { choice, essential, exactText, integer, list, object, text } from './fields.ts'

const LOG = object({
  node: exactText('The HTTP address of the node that has it.'),
  messages: integer('The pending messages of the channel that has the most.'),
  bytes: integer('Its size, with history, dead letters and records.'),
  copied_bytes: integer('How much of that has been copied.'),
})

export const GROWTH = object(
  {
    state: essential(
      choice(
        ['needed', 'copying', 'done'],
        '`done` once the topic has its leader, and no node has messages of it in a log of its own. Only a dry run says `needed`.',
      ),
    ),
    partitions: integer('The partition count now; 0 while the topic has no leader.'),
    logs: list(LOG, 'The logs that have not moved yet.'),
    problems: list(text(), 'In a dry run: the reasons for which the request would be refused.'),
    warnings: list(text(), 'How the result differs from the request.'),
  },
  { free_bytes: integer('The free space of the fullest NATS server, if it is known.') },
)
