import * as fc from '@tsq/testing/fast-check'

import { delivery, promptDelivery, tryStory, wish, wishAboutOne } from './story.ts'

/** What must hold of all stories, by what it says. */
export const PROPERTIES = {
  'whatever order commands and jobs come in, and however often, feeds are as if all had been done at once':
    fc.asyncProperty(
      fc.array(wish, { maxLength: 25 }),
      fc.array(delivery, { maxLength: 40 }),
      fc.constant(100),
      tryStory,
    ),

  'followers have the same of a feed whether it is written to them or read by them, readers first or not':
    fc.asyncProperty(
      fc.array(wishAboutOne, { maxLength: 40 }),
      fc.array(promptDelivery, { maxLength: 80 }),
      fc.constantFrom(2, 100),
      tryStory,
    ),
}
