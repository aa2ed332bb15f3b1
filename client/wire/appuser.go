package wire

// AppUser is the Redis user for applications. It may work with data, but it may not
// administer Redis or Sentinel. Wherever a client takes the Redis password, the value
// "framedb-app <password>" logs in as this user.
const AppUser = "framedb-app"
