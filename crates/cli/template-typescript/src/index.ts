// The server bundles this file and all that it imports.
import "./mine";
import "./bot";
