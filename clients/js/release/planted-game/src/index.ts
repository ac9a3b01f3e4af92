// A correct game. planted.test.js changes it into six that each have one bug.
import "./market";
import "./bot";
