// The server bundles this file and all that it imports.
import "./hangar";
import "./bot";
