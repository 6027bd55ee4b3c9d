// The fixtures between the oldest and the newest of each part open whole.

import { testFixtures } from './stored-data.ts'

testFixtures('in between')
