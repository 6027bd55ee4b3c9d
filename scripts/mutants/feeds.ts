import type { Mutant } from './mutant.ts'

function mutant(
  name: string,
  file: string,
  text: string,
  replacement: string,
  test = 'model/requests',
): Mutant {
  return {
    name: `feeds: ${name}`,
    file: `feeds/dist/src/${file}.js`,
    text,
    replacement,
    caughtBy: `companions/feeds/test/${test}.test.ts`,
  }
}

/** Ways to lose a write that has overtaken an earlier one. */
export const FEEDS_MUTANTS: readonly Mutant[] = [
  mutant(
    'enforces an intent only once',
    'commands/intents',
    'at >= command.at',
    'at === command.at',
  ),
  mutant('does not erase a late addition', 'commands/intents', 'at > command.at', 'false'),
  mutant(
    'sends a repeat to a target that has removed it',
    'commands/intents',
    'dismissedAt < since',
    'true',
    'commands/intents',
  ),
  mutant(
    'lets a full update replace the targets',
    'http/feeds/activity-routes',
    'keepsTargets: true',
    'keepsTargets: false',
  ),
  mutant('lets a late deletion end a kept record', 'records/record', '&& at < kept', '&& false'),
]
