/** Worker and client for the Orbit workflow runtime. */
package orbit.sdk;
