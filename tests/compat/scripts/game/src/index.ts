import "./camp";
import "./dice";
import "./room";
import "./work";
