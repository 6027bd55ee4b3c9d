import * as fc from '@tsq/testing/fast-check'

import { delivery, promptDelivery, runScenario, action, actionOnOneFeed } from './scenario.ts'

/** The properties of all scenarios, by test title. */
export const PROPERTIES = {
  'feeds match the model however commands and jobs are reordered or repeated': fc.property(
    fc.array(action, { maxLength: 25 }),
    fc.array(delivery, { maxLength: 40 }),
    fc.constant(100),
    runScenario,
  ),

  'followers see the same activities with fan-out or pulling, whether they are active or not':
    fc.property(
      fc.array(actionOnOneFeed, { maxLength: 40 }),
      fc.array(promptDelivery, { maxLength: 80 }),
      fc.constantFrom(2, 100),
      runScenario,
    ),
}
