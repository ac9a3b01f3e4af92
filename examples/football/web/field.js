// The measures in metres that the rules and the page share. The centre of the field is at 0, 0.

export const HALF_WIDTH = 8;
export const HALF_HEIGHT = 4.5;
export const HALF_GOAL = 1.8;
export const PLAYER_RADIUS = 0.55;
export const BALL_RADIUS = 0.35;
/** The entity after the two seats. */
export const BALL_ID = 2;
export const GOALS_TO_WIN = 3;
